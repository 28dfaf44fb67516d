package start

import (
	"testing"

	"example.com/mockdriver"
)

func TestNode(t *testing.T) { mockdriver.Start(t, "--scenario=../scenario.yaml").Instance(t, "i-1") }
