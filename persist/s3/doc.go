// Package s3 stores a continuous backup in Amazon S3 or a compatible service. It is a separate module, so that other
// programs do not depend on an S3 client.
//
//	b, err := s3.Open("s3://backups/app", s3.Options{})
//
// Create the bucket first. Give each store its own prefix, which is "app" above.
//
// # Providers
//
// The service must support conditional writes: it must reject a PUT with "If-None-Match: *" if the object exists.
// Its reads and listings must be strongly consistent, and its listings sorted, which excludes S3 Express One Zone.
// Google Cloud Storage applies If-None-Match only to reads, so a store refuses it. Tigris's global buckets, which are
// its default, are only eventually consistent between regions; choose a multi-region or single-region bucket.
//
// This package has been tested only with SeaweedFS 4.18. It has not been run against Amazon S3 or any other provider.
// To check a provider, run persisttest.TestBucket on an unused prefix. With an administrator's keys, SeaweedFS creates
// a missing bucket at the first upload.
//
// For a provider other than Amazon, set [Options.Endpoint], the environment variable AWS_ENDPOINT_URL_S3, or the
// profile's endpoint_url.
//
// # Credentials
//
// Unless [Options] has keys, AWS's SDK for Go finds the credentials, and renews them before they expire. It takes the
// first of these sources that is configured:
//
//  1. The environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, if both are set.
//  2. The web identity in AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, as in an EKS pod.
//  3. The profile in the shared files, usually ~/.aws/credentials and ~/.aws/config. AWS_PROFILE selects it. It may
//     have keys, a role to assume, single sign-on or a credential_process, but cannot ask for an MFA code.
//  4. The role of the container or the EC2 instance.
//
// If that source fails, the request fails with the cause, and the later sources are not tried. To assume a role at
// another provider than Amazon, set AWS_ENDPOINT_URL_STS: the SDK does not use the bucket's endpoint for that.
//
// # Permissions
//
// A store needs these permissions. A program that only reads the backup needs the first two.
//
//	s3:ListBucket            arn:aws:s3:::backups
//	s3:GetObject             arn:aws:s3:::backups/app/*
//	s3:PutObject             arn:aws:s3:::backups/app/*
//	s3:DeleteObject          arn:aws:s3:::backups/app/*
//	s3:AbortMultipartUpload  arn:aws:s3:::backups/app/*
//
// If no region is configured, also allow s3:GetBucketLocation on the bucket.
//
// # Lifecycle rules
//
// Objects above 64 MiB are uploaded in parts. If the process is killed meanwhile, the parts remain, are billed, and
// appear in no listing of objects. Add a rule that aborts incomplete multipart uploads after a few days.
//
// In a versioned bucket, a deletion frees no space. Add a rule that expires noncurrent versions and removes expired
// delete markers.
//
// Do not add a rule that expires current objects or moves them to an archive class. The store deletes the objects that
// it no longer needs, and a backup can depend on an object of any age.
//
// # Errors
//
// The store retries failed calls, so this package repeats only the parts and the completion of a multipart upload. If
// the reply to a completion is lost, Create can return fs.ErrExist for the object that it has just created.
//
// Errors have a method Temporary, which reports true for throttling, server errors, conflicts, timeouts and broken
// connections. The error for a full bucket or an exceeded quota matches syscall.ENOSPC. A successful response that S3
// would not send, such as the page of a proxy, is a permanent error.
//
// An error names the operation, the object, and either the S3 error code and HTTP status or the network failure. It
// omits the server's message, which may quote credentials.
package s3
