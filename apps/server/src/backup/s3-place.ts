import type { GetObjectCommandOutput, ListObjectsV2CommandOutput, S3Client } from '@aws-sdk/client-s3';
import type * as Sdk from '@aws-sdk/client-s3';
import { EngramError } from '@engram/kernel';
import type { BackupPlace } from './backup-place.js';

const pieceBytes = 4 * 2 ** 20;

/** Where in which bucket, and how it is reached. */
interface Connection {
  readonly sdk: typeof Sdk;
  readonly client: S3Client;
  readonly bucket: string;
  /** Without slashes at its ends. */
  readonly prefix: string;
  failure(file: string, cause: unknown): EngramError;
}

/**
 * Connects to a bucket. The SDK finds region, credentials and endpoint where it always does: in the environment
 * (`AWS_REGION`, `AWS_ACCESS_KEY_ID`, `AWS_ENDPOINT_URL_S3`), in a profile, or from the machine.
 *
 * @param location `s3://bucket/prefix`
 * @throws EngramError `invalid_argument` without a bucket, or without @aws-sdk/client-s3
 */
async function connect(location: string): Promise<Connection> {
  const { hostname: bucket, pathname } = new URL(location);
  const prefix = pathname.replace(/^\/+|\/+$/g, '');
  if (bucket === '' || prefix === '')
    throw new EngramError('invalid_argument', `${location} names no bucket, or no prefix in it.`, {
      hint: 'Write s3://bucket/prefix.',
    });
  const sdk = await import('@aws-sdk/client-s3').catch((cause: unknown) => {
    throw new EngramError('invalid_argument', 'Backups in S3 need the package @aws-sdk/client-s3.', {
      hint: 'Install it next to engram: npm install @aws-sdk/client-s3@^3.900.0 (with --global if engram is global)',
      cause,
    });
  });
  // Stores other than AWS are rarely reached under the name of the bucket, and do not know its newer checksums.
  const isElsewhere = (process.env['AWS_ENDPOINT_URL_S3'] ?? process.env['AWS_ENDPOINT_URL']) !== undefined;
  const client: S3Client = new sdk.S3Client({
    forcePathStyle: isElsewhere,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  const failure = (file: string, cause: unknown): EngramError =>
    new EngramError('unavailable', `${location}/${file}: ${(cause as Error).name}: ${(cause as Error).message}`, {
      hint: 'Check the bucket, AWS_REGION, the credentials, and AWS_ENDPOINT_URL_S3 for a store other than AWS.',
      cause,
    });
  return { sdk, client, bucket, prefix, failure };
}

/** Opens a place for one backup, such as `s3://bucket/prefix/20261224T141500Z-4f2a1b`. @throws EngramError as `connect` */
export async function openS3Place(location: string): Promise<BackupPlace> {
  const { sdk, client, bucket, prefix, failure } = await connect(location);
  const object = (file: string) => ({ Bucket: bucket, Key: `${prefix}/${file}` });
  const size = async (file: string): Promise<number | undefined> => {
    try {
      return (await client.send(new sdk.HeadObjectCommand(object(file)))).ContentLength;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw failure(file, error);
    }
  };
  return {
    where: location,
    size,
    async read(file, from) {
      try {
        const range = `bytes=${from}-${from + pieceBytes - 1}`;
        const answer: GetObjectCommandOutput = await client.send(
          new sdk.GetObjectCommand({ ...object(file), Range: range }),
        );
        return Buffer.from(await answer.Body!.transformToByteArray());
      } catch (error) {
        // The file ends exactly there.
        if ((error as Error).name === 'InvalidRange') return Buffer.alloc(0);
        if (isNotFound(error)) throw Object.assign(new Error(`${location} has no ${file}`), { code: 'ENOENT' });
        throw failure(file, error);
      }
    },
    async write(file, bytes) {
      try {
        await client.send(new sdk.PutObjectCommand({ ...object(file), Body: bytes, ContentLength: bytes.length }));
      } catch (error) {
        throw failure(file, error);
      }
      const stored = await size(file);
      if (stored !== bytes.length)
        throw new EngramError(
          'unavailable',
          `${location} took ${bytes.length} bytes of ${file} and has ${stored ?? 'none'}.`,
          {
            hint: 'The store may be full. Export again: files that are there are not sent again.',
          },
        );
    },
  };
}

/** The files one level below a location, as `directory/file`. Those of a directory that sorts after `until` are left out. */
export async function listS3(location: string, until: string): Promise<readonly string[]> {
  const { sdk, client, bucket, prefix, failure } = await connect(location);
  const found: string[] = [];
  for (let token: string | undefined; ; ) {
    const page: ListObjectsV2CommandOutput = await client
      .send(new sdk.ListObjectsV2Command({ Bucket: bucket, Prefix: `${prefix}/`, ContinuationToken: token }))
      .catch((error: unknown) => {
        throw failure('', error);
      });
    const names = (page.Contents ?? []).map(({ Key = '' }) => Key.slice(prefix.length + 1));
    found.push(...names.filter((name) => name < until && name.split('/').length === 2));
    token = page.NextContinuationToken;
    if (token === undefined || (names.at(-1) ?? '') > until) return found;
  }
}

function isNotFound(error: unknown): boolean {
  const { name, $metadata } = error as { name?: string; $metadata?: { httpStatusCode?: number } };
  return name === 'NoSuchKey' || name === 'NotFound' || $metadata?.httpStatusCode === 404;
}
