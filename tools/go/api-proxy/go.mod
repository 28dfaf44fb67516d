module mockdriver.invalid/api-proxy

go 1.25.0

tool mockdriver.invalid/api-proxy
