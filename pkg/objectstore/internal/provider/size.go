package provider

import (
	"fmt"
	"io"
)

// CheckSize rewinds the body, and returns an error unless its length equals the given size.
func CheckSize(body io.Seeker, size int64) error {
	end, err := body.Seek(0, io.SeekEnd)
	if err != nil {
		return fmt.Errorf("finding the body's end: %w", err)
	}
	if end != size {
		return fmt.Errorf("the body has %d bytes, not %d", end, size)
	}
	if _, err := body.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("rewinding the body: %w", err)
	}
	return nil
}
