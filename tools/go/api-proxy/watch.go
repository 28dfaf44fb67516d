package main

import (
	"bufio"
	"encoding/json"
	"io"
	"time"
)

const (
	watchDelay   = 2 * time.Second
	queuedEvents = 4096

	// expiredEvent tells a client that it cannot resume its watch, so it must list again.
	expiredEvent = `{"type":"ERROR","object":{"kind":"Status","apiVersion":"v1","status":"Failure","message":"injected fault","reason":"Expired","code":410}}` + "\n"
)

type event struct {
	line []byte
	due  time.Time
}

// watch returns a stream with the events of source that are in scope, in order, and with the run's
// fault. Delays do not add up, because source is read in the meantime.
func (p *proxy) watch(source io.ReadCloser, component, target string) io.ReadCloser {
	p.runs.watchStarted(target)
	reader, writer := io.Pipe()
	events := make(chan event, queuedEvents)
	var readError error
	go func() {
		defer close(events)
		readError = p.readEvents(bufio.NewReader(source), component, target, events)
	}()
	go func() {
		for next := range events {
			time.Sleep(time.Until(next.due))
			if _, err := writer.Write(next.line); err != nil {
				source.Close() // The client is gone. This ends the other goroutine.
			}
		}
		source.Close()
		writer.CloseWithError(readError)
	}()
	return reader
}

func (p *proxy) readEvents(source *bufio.Reader, component, target string, events chan<- event) error {
	for {
		line, err := source.ReadBytes('\n')
		if err != nil {
			return err
		}
		if p.scope.hides(component, line) {
			continue
		}
		if p.runs.currentFault() == foreignMetadata && p.scope.owns(line) && p.other.hidesEvent(line) {
			continue
		}
		var header struct{ Type string }
		if err := json.Unmarshal(line, &header); err != nil {
			return err
		}
		next := event{line: line}
		// The API server sends bookmarks at any time, whether or not an object has changed.
		if header.Type != "BOOKMARK" && p.runs.watchEvent(target) {
			next.due = time.Now().Add(watchDelay)
		}
		if header.Type == "DELETED" && p.runs.deletion(target) {
			events <- event{line: []byte(expiredEvent)}
			return io.EOF
		}
		events <- next
	}
}
