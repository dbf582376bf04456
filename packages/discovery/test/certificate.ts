import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A self-signed certificate for 127.0.0.1 and its key, as texts and as files. */
export interface Certificate extends Disposable {
  readonly cert: string;
  readonly key: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/**
 * Creates a certificate with openssl, so that the repository contains no key. Undefined if openssl is not installed.
 */
export function selfSigned(subject = '/CN=engram test'): Certificate | undefined {
  const directory = mkdtempSync(join(tmpdir(), 'engram-certificate-'));
  const [certFile, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  const made = spawnSync('openssl', [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2'],
    ...['-keyout', keyFile, '-out', certFile, '-subj', subject, '-addext', 'subjectAltName=IP:127.0.0.1'],
  ]);
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  if (made.status !== 0) {
    remove();
    return undefined;
  }
  return {
    cert: readFileSync(certFile, 'utf8'),
    key: readFileSync(keyFile, 'utf8'),
    certFile,
    keyFile,
    [Symbol.dispose]: remove,
  };
}
