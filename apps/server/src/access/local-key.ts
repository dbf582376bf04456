/**
 * The key of the machine: whoever may read the data directory of a running node may do everything on that node. So the
 * first key of a cluster needs no open port that trusts its first caller.
 */
import { removePath } from '@engram/kernel/node';
import { writeDurably } from '@engram/cluster/node';
import type { ApiKey } from './api-key.js';
import { localAccessFile, type LocalAccess } from './local-access.js';
import { hashOfSecret, newSecretKey } from './secret-key.js';

/** Makes a new key at each start. */
export function newLocalKey(nowMs: number): { readonly key: ApiKey; readonly text: string } {
  const { id, secret, text } = newSecretKey();
  const key: ApiKey = {
    id,
    name: 'local',
    roles: ['admin', 'operator'],
    spaces: ['*'],
    createdAtMs: nowMs,
    secrets: [{ sha256: hashOfSecret(secret) }],
  };
  return { key, text };
}

export function publishLocalAccess(dataDirectory: string, access: LocalAccess): Promise<void> {
  return writeDurably(localAccessFile(dataDirectory), `${JSON.stringify(access)}\n`);
}

export function withdrawLocalAccess(dataDirectory: string): Promise<void> {
  return removePath(localAccessFile(dataDirectory), { force: true });
}
