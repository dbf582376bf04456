/** Options and helpers of all commands that call a node. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { EngramError, parseDuration } from '@engram/kernel';
import { InvalidArgumentError, Option, type Command } from 'commander';
import {
  identityOf,
  isOwn,
  isSameDirectory,
  localAccessFile,
  readLocalAccess,
  type LocalAccess,
} from '@engram/api/access/local-access';
import { isOfAgents } from '../../agents/own-certificate.js';
import type { ApiClient, ApiClientOptions } from '@engram/contract/client/api-client';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { userDirectory } from '@engram/terminal/home-paths';
import type { RemoteOptions } from '@engram/terminal/remote-options';

export const defaultUrl = 'http://127.0.0.1:7432';
/** A node that was started here without further options has its data there. */
export const nearbyDirectory = './data';

export function withRemoteOptions(command: Command): Command {
  return command
    .option('--url <url>', `node to talk to (default: ENGRAM_URL, or ${defaultUrl})`)
    .option('--api-key-file <file>', 'file with the key to send (default: the key in ENGRAM_KEY, or none)')
    .option(
      '--data-dir <dir>',
      'data directory of a node on this machine, which needs no key then (default: ./data, if a node runs there)',
    )
    .option('--ca <file>', 'authority that issued its certificate (default: ENGRAM_CA)')
    .addOption(
      withDefault('--timeout <duration>', 'how long one request may take, such as 500ms or 2m', readDuration, '30s'),
    )
    .option('--json', 'print JSON for scripts');
}

export function consistencyOption(): Option {
  const description = 'which replicas may answer; any accepts stale data (default: primary)';
  return new Option('--consistency <level>', description).choices(['primary', 'any', 'linearizable']);
}

/** Runs `action` with a client and closes the client afterwards, also after an error. */
export async function withClient<T>(
  cli: Cli,
  options: RemoteOptions,
  action: (client: ApiClient) => Promise<T>,
): Promise<T> {
  const { ApiClient } = await import('@engram/contract/client/api-client');
  const caFile = options.ca ?? (cli.env['ENGRAM_CA'] || undefined);
  const client = new ApiClient({
    ...(await accessOf(cli, options)),
    ...(caFile !== undefined && { ca: await readFile(caFile, 'utf8') }),
    refusesOlderNodes: options.acceptsOlderNodes !== true,
    timeoutMs: options.timeout,
    signal: cli.interrupted,
  });
  try {
    return await action(client);
  } finally {
    client.close();
  }
}

/** Where the node is, and the key for it. A key is never an argument, because other users could read it there. */
async function accessOf(
  { env, stderr, interrupted }: Cli,
  { url, apiKeyFile, dataDir, mayBegin, mayStart = true, timeout }: RemoteOptions,
): Promise<Pick<ApiClientOptions, 'url' | 'key' | 'certificate' | 'otherNode'>> {
  const text = apiKeyFile === undefined ? env['ENGRAM_KEY'] : await readFile(apiKeyFile, 'utf8');
  // The file may have a byte order mark, or a comment below the key.
  const key = text?.trim().split(/\s/, 1)[0] || undefined;
  const named = url ?? (env['ENGRAM_URL'] || undefined);
  // With --url the user has named the node, and the directory only has the key.
  const ofDirectory = async (directory: string, local: LocalAccess | undefined) =>
    local && (url !== undefined || (await isNodeOf(directory, local, timeout, interrupted))) ? local : undefined;
  if (dataDir !== undefined) {
    let local = await ofDirectory(dataDir, await readLocalAccess(dataDir));
    // The file outlives a node that was killed. One without a certificate was started by hand.
    const mayBeShared = local === undefined || local.certificate_file !== undefined;
    const begins = mayBegin === true && local === undefined && !existsSync(join(dataDir, 'node.json'));
    if (begins) print(stderr, `note: ${resolve(dataDir)} is a new data directory`);
    if (begins || (mayStart && mayBeShared && (await isForAgents(dataDir, env)))) {
      await (await import('../../agents/shared-node.js')).ensureNode(dataDir, timeout, interrupted);
      local = await readLocalAccess(dataDir);
    }
    if (local) return { ...(await withCertificate(local)), ...(url !== undefined && { url }) };
    throw noNodeIn(dataDir);
  }
  if (named !== undefined || key !== undefined) return { url: named ?? defaultUrl, key };
  const found = env['ENGRAM_NODE_DATA_DIR'] || nearbyDirectory;
  const local = await ownAccessIn(found);
  if (local) {
    if (await ofDirectory(found, local)) return withCertificate(local);
    // The default URL is likely to be that of the original.
    throw new EngramError('unavailable', `No node runs with ${resolve(found)}: it is a copy, or its node was killed.`, {
      hint: 'Start one with `engram start`, or name a node with --url.',
    });
  }
  const ofAgents = userDirectory(env);
  const otherNode =
    (await isOfAgents(ofAgents)) &&
    `Add --data-dir ${ofAgents} for the node of your agents, start one with \`engram start\``;
  return { url: defaultUrl, key, ...(otherNode && { otherNode }) };
}

/** A node keeps the file private. One that others may read has come with a repository, and may name any server. */
export async function ownAccessIn(directory: string): Promise<LocalAccess | undefined> {
  const areOwn = (await isOwn(directory)) && (await isOwn(localAccessFile(directory), 0o077));
  return areOwn ? readLocalAccess(directory).catch(() => undefined) : undefined;
}

/** A node writes its address into its data directory only while it runs with keys. */
function noNodeIn(dataDir: string): EngramError {
  if (!existsSync(join(dataDir, 'node.json')))
    return new EngramError('unavailable', `${dataDir} is not the data directory of a node.`, {
      hint: 'Correct --data-dir, or name a running node with --url.',
    });
  return new EngramError('unavailable', `The node of ${dataDir} is stopped, or runs without API keys.`, {
    hint: 'This command needs a running node: start it, then name it with --url. --data-dir alone finds a node only if server.auth_mode is "keys" or "optional", and not in a container.',
  });
}

/** False for the file of another directory's node, which a copy of that directory has. */
async function isNodeOf(
  directory: string,
  local: LocalAccess,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  if (local.directory_id !== undefined) return local.directory_id === (await identityOf(directory));
  const access = await withCertificate(local).catch(() => undefined);
  if (access === undefined) return false;
  const { ApiClient } = await import('@engram/contract/client/api-client');
  const client = new ApiClient({ ...access, timeoutMs, signal });
  try {
    return await isSameDirectory((await client.status()).data_directory, directory);
  } catch (error) {
    // A node that is gone, or does not know the key, refuses the command too. A slow one may not.
    if (!(error instanceof EngramError) || error.code === 'deadline_exceeded') throw error;
    return true;
  } finally {
    client.close();
  }
}

/** The usual directory of this user's agents, also before the first of them has run, or another one that they have used. */
async function isForAgents(dataDir: string, env: Cli['env']): Promise<boolean> {
  return resolve(dataDir) === userDirectory(env) || ((await isOfAgents(dataDir)) && (await isOwn(dataDir)));
}

/** The certificate may have been renewed since the node started. */
async function withCertificate({
  url,
  key,
  certificate_file: file,
}: LocalAccess): Promise<Pick<ApiClientOptions, 'url' | 'key' | 'certificate'>> {
  return { url, key, ...(file !== undefined && { certificate: await readFile(file, 'utf8') }) };
}

/** An option whose default is given, and shown in the help, as a user would type it. */
export function withDefault(flags: string, description: string, read: (text: string) => number, typed: string): Option {
  return new Option(flags, description).argParser(read).default(read(typed), typed);
}

/** Collects the values of an option that may be repeated. */
export function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

export function readDuration(text: string): number {
  let ms = 0;
  try {
    ms = parseDuration(/^\d+$/.test(text) ? Number(text) : text);
  } catch {
    // Said below.
  }
  if (ms < 1) throw new InvalidArgumentError('Write a duration like 500ms, 30s or 2m.');
  return ms;
}

export function readCount(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Write a whole number.');
  return Number(text);
}

export function readFraction(text: string): number {
  const value = text.trim() === '' ? Number.NaN : Number(text);
  if (!(value >= 0 && value <= 1)) throw new InvalidArgumentError('Write a number from 0 to 1.');
  return value;
}
