# Runs the commands that a page ends with `&`. transcripts.py loads these functions.

# Starts `mockdriver serve` or `mockdriver agent`, and returns when it is ready. A page's next
# `serve` replaces the previous one.
start_server() {
    if [ "$2" = serve ] && [ -n "$__server" ]; then
        kill "$__server"
        builtin wait "$__server"
    fi
    : >"$HOME/$2.log"
    env "$@" >>"$HOME/$2.log" 2>&1 &
    if [ "$2" = serve ]; then __server=$!; fi
    until grep -q 'is ready' "$HOME/$2.log"; do
        kill -0 $! 2>/dev/null || { cat "$HOME/$2.log"; return 1; }
        sleep 0.05
    done
}

# Starts any other command. `wait` prints its output, so that the transcript has a fixed order.
start_job() {
    "$@" >"$HOME/job.log" 2>&1 &
}

wait() {
    builtin wait "$@"
    local status=$?
    cat "$HOME/job.log"
    return $status
}

# Runs the later `mockdriver ctl` commands through preloaded_ctl.py.
preload_ctl() {
    __script=$HOME/tests/docs/preloaded_ctl.py
    start_server python -P "$__script" serve "$HOME/ctl.sock"
    disown   # A page's `wait` is for its own jobs.
    mockdriver() {
        if [ "$1" = ctl ]; then
            python -IS "$__script" run "$HOME/ctl.sock" "$@"
        else
            command mockdriver "$@"
        fi
    }
}
