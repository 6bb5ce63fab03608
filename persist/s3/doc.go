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
// For a provider other than Amazon, set [Options.Endpoint] or the environment variable AWS_ENDPOINT_URL_S3.
//
// # Credentials
//
// Unless [Options] has keys, the first request takes them from the first of these sources that is configured:
//
//  1. The environment variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
//  2. The shared files, usually ~/.aws/credentials and ~/.aws/config. AWS_PROFILE selects the profile.
//  3. The role of the EKS pod, ECS task or EC2 instance. These credentials are renewed before they expire.
//
// If that source fails, as with a mistyped profile or only one of the two keys, the request fails with the cause. The
// later sources are not tried.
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
