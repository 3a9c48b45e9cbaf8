package backupcmd

import (
	"context"
	"errors"

	"github.com/urfave/cli/v2"

	"github.com/netsy-io/netsy/pkg/bucket/etcdfollower"
	"github.com/netsy-io/netsy/pkg/bucket/registry"
	"github.com/netsy-io/netsy/pkg/ctl/internal/command"
	"github.com/netsy-io/netsy/pkg/history/restore"
	"github.com/netsy-io/netsy/pkg/objectstore"
)

// AuthFlag returns the flag that chooses whose users and roles an earlier moment gets.
func AuthFlag() cli.Flag {
	return &cli.StringFlag{Name: "auth", Usage: "`WHICH` users, roles and Auth setting to keep: the source's \"latest\", or the \"restored\" ones; " +
		"required if access was revoked after that moment"}
}

// ChosenAuth parses the AuthFlag.
func ChosenAuth(c *command.Call) (restore.Auth, error) {
	switch choice := restore.Auth(c.String("auth")); choice {
	case restore.AuthUnchosen, restore.AuthRestored, restore.AuthLatest:
		return choice, nil
	default:
		return "", command.WrongUse("--auth must be %s or %s (got %q)", restore.AuthLatest, restore.AuthRestored, choice)
	}
}

// CheckFollowedUsers refuses a bucket that lacks the last changes to its etcd's users, unless the operator accepts that.
func CheckFollowedUsers(ctx context.Context, st objectstore.Store, doc registry.Document, choice restore.Auth) error {
	if !doc.Cutover.Follows() || choice == restore.AuthRestored {
		return nil
	}
	if report, _ := etcdfollower.ReadReport(ctx, st); report.OldUsers { // without a report, OutdatedWarnings says so
		return &restore.AccessError{Unknown: errors.New("they have changed in etcd, and the follower has not copied them")}
	}
	return nil
}
