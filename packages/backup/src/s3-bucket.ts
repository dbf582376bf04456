/** The connection to a bucket: how it is addressed, how long a request may take, and what its errors mean. */
import { lookup } from 'node:dns/promises';
import type * as Sdk from '@aws-sdk/client-s3';
import { EngramError } from '@engram/kernel';

export interface S3Bucket {
  readonly sdk: typeof Sdk;
  readonly client: Sdk.S3Client;
  readonly name: string;
  /** Without slashes at its ends. */
  readonly prefix: string;
  /** Older copies have `team%20a` for `team a`. Files are also looked for under this prefix, but never written there. */
  readonly encodedPrefix: string | undefined;
  /** False if an endpoint is configured. */
  readonly isAws: boolean;
  /** Options for one request that uploads so many bytes. They end a transfer that trickles, retries included. */
  limited(bytes?: number): { readonly abortSignal: AbortSignal };
  failure(file: string, cause: unknown): EngramError;
}

/** The slowest upload that is waited for: 16 kB per second. */
const bytesPerMsMin = 16;

/**
 * The SDK finds region, credentials and endpoint where it always does: in the environment (`AWS_REGION`,
 * `AWS_ACCESS_KEY_ID`, `AWS_ENDPOINT_URL_S3`), in a profile, or from the machine.
 *
 * @param location `s3://bucket/prefix`
 * @param silenceMs How long the store may take to accept a connection, or to send or take more data.
 * @throws EngramError `invalid_argument` without a bucket, or without @aws-sdk/client-s3
 */
export async function connectBucket(location: string, silenceMs = 20_000): Promise<S3Bucket> {
  const { name, prefix, encodedPrefix } = parseLocation(location);
  const sdk = await import('@aws-sdk/client-s3').catch((cause: unknown) => {
    throw new EngramError('invalid_argument', 'Backups in S3 need the package @aws-sdk/client-s3.', {
      hint: 'Install it next to engram: npm install @aws-sdk/client-s3@^3.900.0 (add --global for a global installation)',
      cause,
    });
  });
  const inEnvironment = process.env['AWS_ENDPOINT_URL_S3'] ?? process.env['AWS_ENDPOINT_URL'];
  const endpoint = inEnvironment ?? (await new sdk.S3Client().config.serviceConfiguredEndpoint?.());
  const isAws = endpoint === undefined;
  const client = new sdk.S3Client({
    forcePathStyle: !isAws && (inEnvironment !== undefined || !(await hasOwnHost(name, endpoint))),
    // Many other stores do not know the newer checksums of AWS.
    ...(!isAws && { requestChecksumCalculation: 'WHEN_REQUIRED' }),
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler: { connectionTimeout: silenceMs, socketTimeout: silenceMs },
  });
  return {
    sdk,
    client,
    name,
    prefix,
    encodedPrefix,
    isAws,
    limited: (bytes = 0) => ({ abortSignal: AbortSignal.timeout(15 * silenceMs + Math.ceil(bytes / bytesPerMsMin)) }),
    failure: (file, cause) => failureAt(`${location}/${file}`, cause),
  };
}

/** The HTTP status of an error of the SDK. Undefined if there was no response. */
export function statusOf(error: unknown): number | undefined {
  return (error as Partial<Sdk.S3ServiceException>).$metadata?.httpStatusCode;
}

/** A prefix is taken literally, as by the AWS CLI. */
function parseLocation(location: string): Pick<S3Bucket, 'name' | 'prefix' | 'encodedPrefix'> {
  const pathOf = ({ pathname }: URL): string => pathname.replace(/^\/+|\/+$/g, '');
  const escaped = `${location.replace(/[%?#]/g, encodeURIComponent)}/`;
  const url = URL.canParse(escaped) ? new URL(escaped) : undefined;
  if (url === undefined || url.hostname === '' || pathOf(url) === '')
    throw new EngramError('invalid_argument', `${location} names no bucket, or no prefix in it.`, {
      hint: 'Write s3://bucket/prefix.',
    });
  const prefix = decodeURIComponent(pathOf(url));
  // The path of a URL ends at ? or #, so what is stored under it may belong to another backup.
  const encoded = /[?#]/.test(location) ? prefix : pathOf(new URL(location));
  return { name: url.hostname, prefix, encodedPrefix: encoded === prefix ? undefined : encoded };
}

/** Some stores serve a bucket only under a host name of its own. Most have no such names. */
async function hasOwnHost(bucket: string, endpoint: string): Promise<boolean> {
  if (!URL.canParse(endpoint)) return false;
  const { hostname } = new URL(endpoint);
  // Every name under localhost resolves, and no name under an IP address does.
  if (/^(localhost|[\d.]+|\[.*\])$/.test(hostname)) return false;
  return lookup(`${bucket}.${hostname}`).then(
    () => true,
    ({ code }: NodeJS.ErrnoException) => code !== 'ENOTFOUND',
  );
}

function failureAt(where: string, cause: unknown): EngramError {
  const { name, message, code } = cause as NodeJS.ErrnoException;
  const failure = (reason: string, hint: string): EngramError =>
    new EngramError('unavailable', `${where}: ${reason}`, { hint, cause });
  if (name === 'TimeoutError' || name === 'AbortError' || code === 'ECONNRESET')
    return failure(
      'the store did not respond in time, or aborted its response',
      'Check the network and AWS_ENDPOINT_URL_S3, then run the command again: it continues where it stopped.',
    );
  const status = statusOf(cause);
  // The response to HEAD has no body, so the SDK has no name for its error. With several addresses it has no message.
  const said = [name, message || code].filter((text) => text && !/^Unknown(Error)?$/.test(text)).join(': ');
  const reason = [status && `HTTP ${status}`, said].filter(Boolean).join(', ');
  if (status === 403)
    return failure(
      reason,
      'Check the credentials. They need s3:ListBucket on the bucket, and s3:GetObject and s3:PutObject on the prefix.',
    );
  if (status === 301) return failure(reason, 'The bucket is in another region: set AWS_REGION to it.');
  return failure(
    reason,
    'Check the bucket, AWS_REGION, the credentials, and AWS_ENDPOINT_URL_S3 for a store other than AWS.',
  );
}
