/** Changes the file that holds the keys of a cluster. Keys are named by their ids, and never printed. */
import { existsSync, readFileSync } from 'node:fs';
import { EngramError } from '@engram/kernel';
import { generateKey, Keyring } from '@engram/swim';
import type { Wire } from '@engram/contract/wire';
import { replacePrivateFile } from '../../certs/private-file.js';
import { UsageError } from '@engram/common/usage-error';

/** Adds a new key at the end of the file. @returns its id */
export async function addKey(file: string): Promise<string> {
  const key = generateKey();
  const keys = existsSync(file) ? read(file) : [];
  const id = idOf(key);
  await write(file, [...keys, key]);
  return id;
}

/** Puts a key in front, or removes it. @throws UsageError if the file does not contain it, or only it */
export async function changeKeys(change: 'use' | 'remove', file: string, id: string): Promise<void> {
  const keys = read(file);
  const key = keys.find((known) => idOf(known) === id);
  if (key === undefined)
    throw new UsageError(`${file} has no key ${id}`, `It has ${keys.map(idOf).join(', ') || 'none'}.`);
  const others = keys.filter((known) => known !== key);
  if (change === 'remove' && key === keys[0])
    throw new UsageError(
      `${id} is the key that ${file} encrypts with`,
      '`engram keyring use` lets nodes encrypt with another one first.',
    );
  await write(file, change === 'use' ? [key, ...others] : others);
}

/**
 * Checks that no node would lose contact.
 *
 * @throws EngramError `precondition_failed` naming the nodes that are not ready
 */
export function checkKeyOnNodes(change: 'use' | 'remove', id: string, members: readonly Wire<'ClusterNode'>[]): void {
  const isReady = ({ keys = [] }: Wire<'ClusterNode'>): boolean =>
    change === 'use' ? keys.includes(id) : keys.length > 0 && keys[0] !== id;
  const waiting = members.filter((member) => ['alive', 'suspect'].includes(member.state) && !isReady(member));
  if (waiting.length === 0) return;
  const names = waiting.map((member) => member.id).join(', ');
  throw new EngramError(
    'precondition_failed',
    change === 'use'
      ? `${names} would not understand the others: key ${id} is not accepted there yet`
      : `${names} would not be understood any more: key ${id} is still used there`,
    {
      hint: 'Copy the file to these nodes and wait a few seconds. `engram keyring list` shows the state of each node.',
    },
  );
}

function read(file: string): readonly string[] {
  return readFileSync(file, 'utf8')
    .split(/\s+/)
    .filter((key) => key !== '');
}

/** @throws EngramError `invalid_argument` for a line that is no key; the message does not contain it */
function idOf(key: string): string {
  return new Keyring(key).ids[0]!;
}

function write(file: string, keys: readonly string[]): Promise<void> {
  return replacePrivateFile(file, `${keys.join('\n')}\n`);
}
