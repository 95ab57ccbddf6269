package fsm_test

import (
	"log"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestMain(m *testing.M) {
	if err := needs.QuickProperties(); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
