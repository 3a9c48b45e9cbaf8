// Package statuspage checks the status page of a real cluster in Chromium, at the widths of a phone and a desktop.
package statuspage
