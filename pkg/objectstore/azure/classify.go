package azure

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"github.com/netsy-io/netsy/pkg/base/upkeep"
	"github.com/netsy-io/netsy/pkg/objectstore"
	"github.com/netsy-io/netsy/pkg/objectstore/internal/provider"
)

// errBeyondEnd means that a requested range begins at or beyond the end of the object.
var errBeyondEnd = errors.New("the range begins beyond the end of the object")

// request holds the details of a request that are needed to classify its error.
type request struct {
	op, key string
	write   bool
	cond    objectstore.Condition
}

// failed converts an SDK error to an *objectstore.Error.
func (s *Store) failed(a *provider.Attempt, r request, err error) error {
	e := &objectstore.Error{Kind: a.Unanswered(r.write), Op: r.op, Key: r.key, Err: a.Explain(err)}
	p := s.baseReport(r)
	if errors.Is(err, errNoCredentials) {
		e.Kind, e.Hint = objectstore.ErrPermanent, errNoCredentials.Error()
		return e
	}
	if answer, ok := errors.AsType[*azcore.ResponseError](err); ok {
		code := bloberror.Code(answer.ErrorCode)
		e.Kind, e.Err = kindOf(r, answer.StatusCode, code), marked(answer.StatusCode, code, e.Err)
		p = report(p, r, answer)
		switch p.Cause {
		case provider.Archived:
			e.Err = fmt.Errorf("%w: %w", objectstore.ErrArchived, e.Err)
		case provider.WrongCredentials: // not every rejection has a challenge
			s.tokens.Rejected()
		}
	} else if refused, ok := errors.AsType[*azidentity.AuthenticationFailedError](err); ok { // no token, so the request wasn't sent
		e.Kind = objectstore.ErrUnavailable
		switch resp := refused.RawResponse; {
		case resp == nil:
			p = p.Unanswered(a, err)
		case resp.StatusCode/100 == 4 && resp.StatusCode != http.StatusTooManyRequests:
			e.Kind = objectstore.ErrPermanent
			p.Cause, p.Credentials = provider.WrongCredentials, credentials
			p.Answer = provider.TokenAnswer(resp.StatusCode, bodyOf(resp))
		default:
			p.Cause, p.Said = provider.NoCredentials, "the request for them failed"
			p.Answer = provider.TokenAnswer(resp.StatusCode, bodyOf(resp))
		}
	} else {
		if errors.Is(err, http.ErrSchemeMismatch) {
			e.Kind = objectstore.ErrPermanent
		}
		p = p.Unanswered(a, err)
	}
	e.Hint = p.String()
	return e
}

// baseReport returns a Report with the fields that are common to all failures.
func (s *Store) baseReport(r request) provider.Report {
	return provider.Report{Service: "Azure Blob Storage", Bucket: s.cfg.Container, Endpoint: s.cfg.Endpoint, Op: r.op, Object: s.cfg.Container + "/" + s.prefix + r.key}
}

// kindOf maps an error response to an objectstore sentinel. A write has an unknown outcome unless the response
// guarantees that it had no effect. See https://learn.microsoft.com/rest/api/storageservices/blob-service-error-codes
func kindOf(r request, status int, code bloberror.Code) error {
	_, match := r.cond.Match()
	switch {
	case status == http.StatusPreconditionFailed, status == http.StatusNotModified,
		code == bloberror.BlobAlreadyExists: // the response to a failed If-None-Match: *
		return objectstore.ErrPreconditionFailed
	case code == bloberror.InvalidBlockList: // another write of the same object has removed the blocks
		if r.cond == objectstore.Always() {
			return objectstore.ErrUnavailable
		}
		return objectstore.ErrPreconditionFailed
	case code == bloberror.ContainerNotFound:
		return objectstore.ErrPermanent
	case status == http.StatusNotFound && match:
		return objectstore.ErrPreconditionFailed
	case status == http.StatusNotFound && r.op != "put" && r.op != "list":
		return objectstore.ErrNotFound
	case status == http.StatusTooManyRequests, code == bloberror.ContainerBeingDeleted:
		return objectstore.ErrUnavailable
	case status == http.StatusRequestTimeout, status >= 500 && status != http.StatusNotImplemented, status < 300:
		if r.write {
			return objectstore.ErrUnknownOutcome
		}
		return objectstore.ErrUnavailable
	default:
		return objectstore.ErrPermanent
	}
}

// marked wraps err with the sentinels that this package, upkeep and the copier of a second bucket test for.
func marked(status int, code bloberror.Code, err error) error {
	switch {
	case status == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", errBeyondEnd, err)
	case status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	default:
		return upkeep.Mark(err, status, code == bloberror.ServerBusy)
	}
}

const credentials = "AZURE_STORAGE_SAS_TOKEN, AZURE_STORAGE_KEY, or the identity of this machine or pod"

// forbidden holds advice for each 403 code that a role assignment can't fix.
var forbidden = map[bloberror.Code]string{
	bloberror.AuthorizationFailure: "the account's firewall or network rules block this machine: " +
		"allow its address or subnet, or use a private endpoint",
	"KeyBasedAuthenticationNotPermitted": "the account has shared key access switched off: " +
		"unset AZURE_STORAGE_KEY and AZURE_STORAGE_SAS_TOKEN, and give the machine or pod an identity",
	bloberror.AccountIsDisabled: "the storage account is disabled: check its subscription and billing",
	bloberror.InsufficientAccountPermissions: "the account is disabled or read-only: " +
		"check its subscription, and that storage.endpoint is not its secondary",
	bloberror.AuthorizationSourceIPMismatch:     "the shared access signature is for other IP addresses: make one that includes this machine's",
	bloberror.AuthorizationProtocolMismatch:     "the shared access signature is for https only: write storage.endpoint with https",
	bloberror.AuthorizationServiceMismatch:      "the shared access signature is for another service: make one for blobs",
	bloberror.AuthorizationResourceTypeMismatch: "the shared access signature is for other resource types: make one for containers and objects",
	"KeyVaultEncryptionKeyNotFound":             "the account's encryption key is disabled or deleted: restore it in Key Vault",
	"KeyVaultAccessTokenCannotBeAcquired":       "the account can't reach its encryption key: check the account's identity in Key Vault",
	"RequestForbiddenByContainerEncryptionPolicy": "the container allows only its own encryption scope: " +
		"name that in storage.kms_key_id, or leave the setting out",
}

// permissionCodes are the 403 codes that a role assignment or a broader signature can fix.
var permissionCodes = []bloberror.Code{bloberror.AuthorizationPermissionMismatch, bloberror.UnauthorizedBlobOverwrite}

// report fills in p's cause from an error response.
func report(p provider.Report, r request, answer *azcore.ResponseError) provider.Report {
	p.Answer = provider.Answer{Status: answer.StatusCode, Code: answer.ErrorCode, Message: messageOf(bodyOf(answer.RawResponse))}
	switch code := bloberror.Code(answer.ErrorCode); {
	case code == bloberror.ContainerNotFound:
		p.Cause = provider.NoBucket
	case code == bloberror.BlobArchived, code == bloberror.BlobBeingRehydrated:
		p.Cause = provider.Archived
	case code == bloberror.BlobImmutableDueToPolicy:
		p.Cause = provider.Retention
	case answer.StatusCode == http.StatusUnauthorized, code == bloberror.AuthenticationFailed:
		p.Cause, p.Credentials = provider.WrongCredentials, credentials+", and this machine's clock"
	case forbidden[code] != "":
		p.Cause, p.Advice = provider.Forbidden, forbidden[code]
	case answer.StatusCode == http.StatusForbidden && slices.Contains(permissionCodes, code):
		p.Cause, p.Permission = provider.Denied, permission(r)
	case answer.StatusCode == http.StatusTooManyRequests, code == bloberror.ServerBusy:
		p.Cause = provider.Throttled
	case answer.StatusCode == http.StatusRequestEntityTooLarge:
		p.Cause = provider.TooLarge
	}
	return p
}

// bodyOf returns the body of an error response, which the SDK has already read, or nil.
func bodyOf(resp *http.Response) []byte {
	if resp == nil {
		return nil
	}
	body, _ := runtime.Payload(resp) // without the body, the status and the code remain
	return body
}

// messageOf returns the message in the body of an error response. It leaves out the request's id and time, which would
// make each repetition of an error look like a new one. A body in another format is a proxy's, and is returned whole.
func messageOf(body []byte) string {
	var refusal struct{ Message string }
	if xml.Unmarshal(body, &refusal) != nil || refusal.Message == "" {
		return string(body)
	}
	message, _, _ := strings.Cut(refusal.Message, "\nRequestId:")
	return message
}

// permission returns the RBAC action that a request requires. See
// https://learn.microsoft.com/azure/role-based-access-control/permissions/storage
func permission(r request) string {
	action := "read"
	switch r.op {
	case "put":
		action = "write"
	case "delete":
		action = "delete"
	}
	return "Microsoft.Storage/storageAccounts/blobServices/containers/blobs/" + action
}
