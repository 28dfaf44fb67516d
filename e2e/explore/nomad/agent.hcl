# launcher.py replaces @DIR@, and runs this agent only in private namespaces.
data_dir             = "@DIR@/d"
bind_addr            = "127.0.0.1"
disable_update_check = true
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
# Nomad polls Consul's version even with all of this off, so the address is a file that does not exist.
consul {
  address          = "unix://@DIR@/no-consul.sock"
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
vault {
  enabled = false
  address = "unix://@DIR@/no-vault.sock"
}
client {
  enabled           = true
  network_interface = "lo"
  cpu_total_compute = 4000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist"     = "exec,raw_exec"
  }
  chroot_env {
    "@DIR@/chroot/bin" = "/bin"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
