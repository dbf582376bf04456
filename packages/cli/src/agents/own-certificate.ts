import { randomUUID } from 'node:crypto';
import { access, mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removePath, retryWhileBusy, syncDirectory } from '@engram/kernel/internal/node';

export interface OwnCertificate {
  readonly cert: string;
  readonly key: string;
}

/** There is nobody to renew it, and clients only trust this one certificate. */
const validDays = 36_500;

/**
 * The certificate of a node for programs of the same user, in its data directory. A port that became free can be taken by any user of the
 * machine; without the key of this certificate, nobody can answer there in the place of the node.
 */
export async function ownCertificate(dataDirectory: string): Promise<OwnCertificate> {
  const directory = directoryIn(dataDirectory);
  const files = { cert: ownCertificateFile(dataDirectory), key: join(directory, 'key.pem') };
  if (await isThere(files.key)) return files;
  const { createAuthority, issueCertificate } = await import('../certs/authority.js');
  const validity = { days: validDays, nowMs: Date.now() };
  const authority = await createAuthority('engram', validity);
  const names = ['127.0.0.1', 'localhost'];
  const { cert, key } = await issueCertificate(authority, { commonName: 'engram', names }, validity);
  // Several processes may do this at the same time. The directory appears with both files, and only once.
  const made = `${directory}.${randomUUID()}`;
  await mkdir(made, { recursive: true, mode: 0o700 });
  try {
    await writeFile(join(made, 'cert.pem'), cert, { mode: 0o600, flush: true });
    await writeFile(join(made, 'key.pem'), key, { mode: 0o600, flush: true });
    await syncDirectory(made);
    // Windows refuses a directory that exists as it refuses one that is busy.
    await retryWhileBusy(async () => ((await isThere(files.key)) ? undefined : rename(made, directory)));
  } catch (error) {
    if (!(await isThere(files.key))) throw error;
  } finally {
    await removePath(made, { recursive: true, force: true });
  }
  return files;
}

export function ownCertificateFile(dataDirectory: string): string {
  return join(directoryIn(dataDirectory), 'cert.pem');
}

/** Whether agents have started a node with this data directory, or are set up to. */
export function isOfAgents(dataDirectory: string): Promise<boolean> {
  return isThere(directoryIn(dataDirectory));
}

function directoryIn(dataDirectory: string): string {
  return join(dataDirectory, 'local-tls');
}

function isThere(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
