//go:build tools

// Package tools names the programs whose modules go.mod pins.
package tools

import _ "github.com/fsouza/fake-gcs-server"
