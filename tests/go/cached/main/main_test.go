package main

import (
	"os"
	"testing"

	"example.com/mockdriver"
)

var driver *mockdriver.Driver

func TestMain(m *testing.M) {
	os.Exit(mockdriver.RunTests(m, func(t testing.TB) {
		driver = mockdriver.Start(t, "--scenario", "../scenario.yaml")
	}))
}

func TestNode(t *testing.T) { driver.Instance(t, "i-1") }
