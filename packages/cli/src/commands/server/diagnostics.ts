/** `engram diagnostics`: one file with what somebody needs who looks for the cause of a problem. */
import { writeFile } from 'node:fs/promises';
import { arch, cpus, platform, release, totalmem } from 'node:os';
import { EngramError } from '@engram/kernel';
import type { Command } from 'commander';
import { version } from '@engram/common/version';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { withClient, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';

interface DiagnosticsOptions extends RemoteOptions {
  readonly output?: string;
}

/** What each node is asked, below `/api/v1/`. Nothing here has memories, keys or secrets. */
const documents = [
  'system/status',
  'system/health',
  'cluster/config',
  'cluster/health',
  'cluster/nodes',
  'cluster/discovery/health',
  'cluster/gossip/health',
  'cluster/partition/status',
  'cluster/balance',
  'cluster/rebalance/status',
  'cluster/replication/status',
  'cluster/replication/lag',
  'cluster/replication/config',
  'cluster/convergence',
  'cluster/divergence',
  'cluster/backup/snapshots',
] as const;

/** An error in place of an answer. */
interface Failed {
  readonly error: { readonly code: string; readonly message: string };
}
/** The answers of one node by path, or why there are none. */
type NodeReport =
  Failed | { readonly metrics: readonly string[] | Failed; readonly documents: Readonly<Record<string, unknown>> };

/** What the command writes. */
interface Diagnostics {
  readonly format: 1;
  readonly at: string;
  /** The program that asked, and its machine. */
  readonly asked_by: Readonly<Record<string, string | number>>;
  readonly members: readonly Wire<'ClusterNode'>[];
  readonly nodes: Readonly<Record<string, NodeReport>>;
}

export function diagnosticsCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('diagnostics'))
    .description('write a diagnostic report of all nodes to one file; it contains no memories, keys or space names')
    .option('-o, --output <file>', 'new file to write (default: engram-diagnostics-TIME.json in this directory)')
    .action((options: DiagnosticsOptions) =>
      withClient(cli, options, async (client) => exit(await diagnostics(cli, client, options))),
    );
}

/** Returns the exit code. */
export async function diagnostics(cli: Cli, client: ApiClient, options: DiagnosticsOptions): Promise<number> {
  const { members } = await client.members();
  const nodes = Object.fromEntries(
    await Promise.all(members.map(async (member) => [member.id, await reportOf(client, member)] as const)),
  );
  const at = new Date().toISOString();
  const found: Diagnostics = {
    format: 1,
    at,
    asked_by: {
      version,
      node_js: process.version,
      platform: `${platform()} ${release()} ${arch()}`,
      processors: cpus().length,
      memory_bytes: totalmem(),
    },
    members,
    nodes,
  };
  if (options.json === true) print(cli.stdout, jsonText(found));
  else {
    const file = options.output ?? `engram-diagnostics-${at.replace(/\.\d+|[-:]/g, '')}.json`;
    await writeFile(file, `${JSON.stringify(found, undefined, 2)}\n`, { flag: 'wx', mode: 0o600 });
    print(cli.stdout, `written: ${file}\nIt does not have the logs of the nodes. Add those of the time in question.`);
  }
  const silent = members.filter(({ id }) => 'error' in nodes[id]!);
  for (const { id } of silent) print(cli.stderr, `not asked: ${id}: ${(nodes[id] as Failed).error.message}`);
  return silent.length === 0 ? exitCodes.ok : exitCodes.partial;
}

async function reportOf(client: ApiClient, { id, self, http, grpc }: Wire<'ClusterNode'>): Promise<NodeReport> {
  if (!self && http === undefined) {
    const message =
      grpc === undefined
        ? `no address of ${id} is known`
        : 'it serves HTTP only on its own machine (server.http_bind), so run this command there too';
    return { error: { code: 'unavailable', message } };
  }
  const node = self ? client : client.at(http!);
  try {
    const metrics = await answerOf(async () => (await node.metrics()).split('\n').filter((line) => /^[^#]/.test(line)));
    const answers: Record<string, unknown> = {};
    // One after the other, because a node in trouble may have little time.
    for (const path of documents) answers[path] = withoutSpaces(await answerOf(() => node.document(path)));
    return { metrics, documents: answers };
  } catch (error) {
    if (!(error instanceof EngramError)) throw error;
    return failed(error);
  } finally {
    if (!self) node.close();
  }
}

/** The answer, or the error that the node answered. Throws if it does not answer: the next question would wait in vain, too. */
async function answerOf<Answer>(ask: () => Promise<Answer>): Promise<Answer | Failed> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof EngramError && error.details['statusCode'] !== undefined) return failed(error);
    throw error;
  }
}

function failed({ code, message }: EngramError): Failed {
  return { error: { code, message } };
}

/** How the health of a node and the error of a backup name damaged memories. */
const damagedMemories = /(?<=damaged on the disk of this node: )[^;]+|(?<=The memory )\S+ in space \S+/g;

/** Replaces lists of spaces by their lengths, and hides the names in texts, because they can say whose memories they are. */
function withoutSpaces(value: unknown): unknown {
  if (typeof value === 'string') return value.replace(damagedMemories, '…');
  if (Array.isArray(value)) return value.map(withoutSpaces);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [
      key,
      key === 'spaces' && Array.isArray(field) ? field.length : withoutSpaces(field),
    ]),
  );
}
