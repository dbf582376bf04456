import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunningServer } from '../server/started-server.js';
import { EngramError } from '@engram/kernel';
import { removePath } from '@engram/kernel/internal/node';
import type { BackupFiles, RestorePlan } from '@engram/backup/copies';
import { ApiClient } from '@engram/contract/client/api-client';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { everyMemory } from '../memories/every-memory.js';
import { counted } from '@engram/common/missing';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { checkPlan, planOf, writePlan } from './restore.js';
import { readableDuration } from '@engram/terminal/tables';

export interface DrillOptions extends RemoteOptions {
  readonly from?: string;
  readonly keyFile?: string;
  readonly to?: string;
  readonly scratch?: string;
  readonly nodes: number;
}

/**
 * Restores a backup into new nodes in this process, compares every memory with the backup, and removes the nodes again.
 *
 * @param files The backup, when no place is named.
 * @throws EngramError `store_damaged` when the restored cluster is not what the backup has
 */
export async function drill(cli: Cli, files: BackupFiles | undefined, options: DrillOptions): Promise<void> {
  const { from, scratch = tmpdir(), nodes: count, timeout, json } = options;
  const plan =
    files === undefined
      ? await planOf({ ...options, from: from! })
      : await (await import('@engram/backup/copies')).planOfBackup(files);
  const directory = await mkdtemp(join(scratch, 'engram-drill-'));
  const nodes: RunningServer[] = [];
  const beganMs = cli.now();
  try {
    await startNodes(cli, directory, count, nodes);
    const client = new ApiClient({
      url: `http://${nodes.at(-1)!.httpAddress}`,
      timeoutMs: timeout,
      signal: cli.interrupted,
    });
    try {
      await checkPlan(cli, client, plan);
      // The restore stays open, so that no memory expires before it is compared.
      await writePlan(cli, client, plan);
      const restoredMs = cli.now() - beganMs;
      const { memories, forgotten } = await compare(cli, client, plan);
      print(
        cli.stdout,
        json === true
          ? jsonText({
              snapshot_id: plan.backup,
              status: 'restored',
              taken_at: plan.shows,
              memories,
              forgotten,
              restore_ms: restoredMs,
            })
          : `${plan.backup} can be restored: ${counted(memories, 'memory', 'memories')} and ${counted(forgotten, 'forgotten id')} as of ${plan.shows}, in ${readableDuration(restoredMs)}`,
      );
    } finally {
      client.close();
    }
  } finally {
    for (const node of nodes) await node.close('the drill has ended').catch(() => undefined);
    await removePath(directory, { recursive: true, force: true });
  }
}

/** Starts nodes on free loopback ports. Several ones form a cluster. */
async function startNodes(
  { startServer }: Cli,
  directory: string,
  count: number,
  nodes: RunningServer[],
): Promise<void> {
  const [{ loadConfig }, { createLog }] = await Promise.all([
    import('../../config/index.js'),
    import('../server/log.js'),
  ]);
  for (let at = 1; at <= count; at++) {
    const seed = nodes[0]?.swimAddress;
    const env = {
      ENGRAM_NODE_ID: `drill-${at}`,
      ENGRAM_NODE_DATA_DIR: join(directory, `${at}`),
      ENGRAM_SERVER_HTTP_BIND: '127.0.0.1:0',
      ENGRAM_SERVER_GRPC_BIND: '127.0.0.1:0',
      ENGRAM_LOG_LEVEL: 'silent',
      ...(count > 1 && {
        ENGRAM_CLUSTER_ENABLED: 'true',
        ENGRAM_CLUSTER_NAME: `drill-${process.pid}`,
        ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
        ...(seed === undefined
          ? { ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '1' }
          : { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: seed }),
      }),
    };
    const loaded = loadConfig({ env });
    const log = await createLog(loaded.config.log, { onTerminal: false, colours: false });
    nodes.push(await startServer(loaded, log));
  }
}

async function compare(
  cli: Cli,
  client: ApiClient,
  plan: RestorePlan,
): Promise<{ readonly memories: number; readonly forgotten: number }> {
  const { ExpectedContents } = await import('./expected-contents.js');
  const expected = await ExpectedContents.of(plan);
  const { memories, forgotten } = expected;
  const list = await client.spaces();
  // A memory that is due is in no list, and counts as forgotten.
  const idsThere = list.spaces.reduce((sum, space) => sum + space.memories + space.forgotten, 0);
  const reading = everyMemory(cli, client, list, () => client.spaces());
  const different: string[] = [];
  for (let next = await reading.next(); next.done !== true; next = await reading.next())
    if (!expected.found(next.value)) different.push(`${next.value.memory_space} ${next.value.id}`);
  const missing = expected.missing(3, Date.now());
  if (different.length + missing.length === 0 && memories + forgotten === idsThere) return { memories, forgotten };
  throw new EngramError(
    'store_damaged',
    `The restored cluster does not match the backup. Missing: ${missing.join(', ') || 'none'}. Different: ${different.slice(0, 3).join(', ') || 'none'}. Memories and forgotten ids: ${idsThere} of ${memories + forgotten}.`,
    { hint: 'This is a bug in engram, please report it. Keep this backup and the one before.' },
  );
}
