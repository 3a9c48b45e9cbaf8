package objectstore

import "context"

// Every Store implementation calls the Check functions before sending a request, so that all of them reject the same
// arguments.

// MaxPage is the largest page that List returns, in keys (S3's own limit).
const MaxPage = 1000

// CheckRead returns an error if key is malformed or ctx is already done.
func CheckRead(ctx context.Context, op, key string) error {
	if err := ValidateKey(key); err != nil {
		return &Error{Kind: ErrPermanent, Op: op, Key: key, Err: err}
	}
	return checkContext(ctx, op, key)
}

// CheckPut is like CheckRead, but also rejects IfMatch with an empty version, which would be sent as an unconditional
// write.
func CheckPut(ctx context.Context, key string, cond Condition) error {
	if v, ok := cond.Match(); ok && v == "" {
		return Errorf(ErrPermanent, "put", key, "if-match names no version")
	}
	return CheckRead(ctx, "put", key)
}

// CheckDelete is like CheckPut, but also rejects IfAbsent, which Delete doesn't support.
func CheckDelete(ctx context.Context, key string, cond Condition) error {
	if v, ok := cond.Match(); cond.IsAbsent() || (ok && v == "") {
		return Errorf(ErrPermanent, "delete", key, "the condition must be always, or if-match with a version")
	}
	return CheckRead(ctx, "delete", key)
}

// CheckRange is like CheckRead, but also rejects a negative offset.
func CheckRange(ctx context.Context, key string, offset int64) error {
	if offset < 0 {
		return Errorf(ErrPermanent, "get", key, "offset %d is negative", offset)
	}
	return CheckRead(ctx, "get", key)
}

// CheckList checks List's arguments and returns the page size to use.
func CheckList(ctx context.Context, prefix, startAfter string, limit int) (int, error) {
	for _, p := range []string{prefix, startAfter} {
		if err := ValidateListPrefix(p); err != nil {
			return 0, &Error{Kind: ErrPermanent, Op: "list", Key: p, Err: err}
		}
	}
	if limit <= 0 || limit > MaxPage {
		limit = MaxPage
	}
	return limit, checkContext(ctx, "list", prefix)
}

// checkContext reports a done context as ErrUnavailable, because no request has been sent yet.
func checkContext(ctx context.Context, op, key string) error {
	if ctx.Err() != nil {
		return &Error{Kind: ErrUnavailable, Op: op, Key: key, Err: context.Cause(ctx)}
	}
	return nil
}
