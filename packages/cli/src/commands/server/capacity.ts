/** `engram capacity`: how many nodes a cluster needs, and how large. */
import { InvalidArgumentError, type Command } from 'commander';
import { gigabytes, measured, planCapacity, ramOfProcess, type Needs, type Plan } from '../../capacity/plan.js';
import { slownessFrom } from '../../capacity/measured-file.js';
import { defaultMaxMemories, parseSize } from '../../config/sizes.js';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { readDuration, readFraction, withClient, withDefault, withRemoteOptions } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { renderTable } from '@engram/terminal/tables';

interface CapacityOptions extends RemoteOptions {
  readonly memories?: number;
  readonly size?: number;
  readonly dimensions?: number;
  readonly writes?: number;
  readonly recalls?: number;
  readonly keyRequests?: number;
  readonly copies?: number;
  readonly spaces?: number;
  readonly failures?: number;
  readonly headroom: number;
  readonly ram: number;
  readonly disk: number;
  readonly backups: number;
  readonly archive?: number;
  readonly observe: number;
  readonly measured?: string;
}

export function capacityCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('capacity'))
    .description(
      'plan nodes, RAM and disk; exits 3 if more nodes alone cannot do it. With --url, what is not given is read from that cluster',
    )
    .option('--memories <count>', 'memories in all spaces, such as 10M', readAmount)
    .option('--size <size>', 'average size of a memory as JSON, such as 300B (default: 300B)', readSize)
    .option('--dimensions <count>', 'of the embeddings (default: 0, none)', readAmount)
    .option('--writes <count>', 'per second at the busiest time (default: 0)', readAmount)
    .option('--recalls <count>', 'per second at the busiest time (default: 0)', readAmount)
    .option('--key-requests <count>', 'reads (70 %) and puts (30 %) by key, per second (default: 0)', readAmount)
    .option('--copies <count>', 'replicas of each memory, including the primary (default: 3)', readAmount)
    .option('--spaces <count>', 'number of spaces, assumed equal in size and load (default: 1)', readAmount)
    .option('--failures <count>', 'node failures to tolerate (default: 1, or 0 with fewer than 3 copies)', readAmount)
    .option('--headroom <share>', 'share of CPU and RAM to keep free, from 0 to 1', readFraction, 0.3)
    .addOption(withDefault('--ram <size>', 'RAM of a node', readSize, '16GiB'))
    .addOption(withDefault('--disk <size>', 'disk of a node', readSize, '256GiB'))
    .option('--backups <count>', 'complete backups to keep', readAmount, 0)
    .option('--archive <duration>', 'how far back the archived log reaches, such as 7d (default: none)', readDuration)
    .addOption(withDefault('--observe <duration>', 'with --url: how long requests are counted', readDuration, '10s'))
    .option(
      '--measured <file>',
      'costs on your machine, from `engram bench --json` with `--workload keys` or `--recalls 0`',
    )
    .action(async (options: CapacityOptions) => exit(await capacity(cli, options)));
}

/** Returns the exit code. */
async function capacity(cli: Cli, options: CapacityOptions): Promise<number> {
  const { json, url, dataDir } = options;
  const asksCluster = url !== undefined || dataDir !== undefined;
  const found = asksCluster
    ? await withClient(cli, options, async (client) => {
        const { observeCluster } = await import('../../capacity/observed-cluster.js');
        return observeCluster(cli, client, options.observe);
      })
    : { needs: {}, warnings: [] };
  const slowness = options.measured === undefined ? 1 : await slownessFrom(options.measured);
  const needs = needsOf(options, found.needs, slowness);
  const plan = planCapacity(needs);
  for (const warning of found.warnings) print(cli.stderr, `warning: ${warning}`);
  print(cli.stdout, json === true ? jsonText({ ...plan, needs }) : render(plan, needs, options.measured));
  return plan.problems.length > 0 ? exitCodes.partial : exitCodes.ok;
}

/** What the user says goes before what the cluster shows. */
function needsOf(options: CapacityOptions, found: Partial<Needs>, slowness: number): Needs {
  const { headroom, ram, disk, backups, archive = 0 } = options;
  const memories = options.memories ?? found.memories;
  if (memories === undefined)
    throw new UsageError(
      found.copies === undefined ? 'the number of memories is missing' : 'the cluster has no memories yet',
      'Write --memories 10M, or name a cluster that has some with --url.',
    );
  const copies = options.copies ?? found.copies ?? 3;
  const spaces = options.spaces ?? found.spaces ?? 1;
  const survivable = Math.max(0, Math.floor((copies - 1) / 2));
  const failures = options.failures ?? Math.min(1, survivable);
  if (copies < 1 || spaces < 1)
    throw new UsageError('--copies and --spaces must be at least 1', 'Leave them out for the defaults.');
  if (failures > survivable)
    throw new UsageError(
      `with --copies ${copies}, writes go on while ${survivable} ${survivable === 1 ? 'node is' : 'nodes are'} away, not ${failures}`,
      `Write --copies ${2 * failures + 1}, or fewer --failures.`,
    );
  if (ram * (1 - headroom) <= ramOfProcess(ram) || disk <= measured.logBytes)
    throw new UsageError(
      'a node of this size has no room for memories',
      `Raise --ram or --disk, or lower --headroom: a node needs ${gigabytes(ramOfProcess(ram))} of RAM and ${gigabytes(measured.logBytes)} of disk for itself.`,
    );
  const keyRequests = options.keyRequests ?? 0;
  // A cluster counts puts among its writes.
  const otherWrites = Math.max(0, (found.writes ?? 0) - measured.keyMix.putShare * keyRequests);
  return {
    memories,
    bytes: options.size ?? found.bytes ?? 300,
    dimensions: options.dimensions ?? found.dimensions ?? 0,
    writes: options.writes ?? otherWrites,
    recalls: options.recalls ?? found.recalls ?? 0,
    keyRequests,
    copies,
    spaces,
    failures,
    headroom,
    ram,
    disk,
    backups,
    archiveSeconds: archive / 1_000,
    slowness,
    ...(found.present && { present: found.present }),
  };
}

function render(plan: Plan, needs: Needs, file: string | undefined): string {
  const { nodes, binds, limits, node, problems } = plan;
  const from =
    file === undefined
      ? `Costs were measured on ${measured.machine} (docs/benchmarks.md). Give --measured for yours.`
      : `Costs are those of ${measured.machine}, × ${Number(needs.slowness.toPrecision(2))} as ${file} shows.`;
  return [
    `${nodes} ${nodes === 1 ? 'node' : 'nodes'}, each with ${node.cores} cores, ${gigabytes(node.ram_bytes)} of RAM and ${gigabytes(node.disk_bytes)} of disk`,
    renderTable(
      ['limit', 'nodes', 'because'],
      limits.map((limit) => [
        limit.limit === binds ? `${limit.limit} (binds)` : limit.limit,
        String(limit.nodes),
        limit.because,
      ]),
    ),
    ...(needs.failures > 0
      ? [`This is enough while ${needs.failures} of them ${needs.failures === 1 ? 'is' : 'are'} away.`]
      : []),
    ...(needs.headroom < 0.2
      ? ['A node refuses stores at 80% of its RAM, so leave a --headroom of at least 0.2.']
      : []),
    ...(node.memories >= defaultMaxMemories
      ? [
          `Set memory.max_memories above ${node.memories}: by default, a node refuses stores at ${defaultMaxMemories} memories.`,
        ]
      : []),
    ...(plan.backup_bytes > 0 ? [`Backups take ${gigabytes(plan.backup_bytes)} where they are kept.`] : []),
    ...problems.map((problem) => `problem: ${problem}`),
    from,
    ...(needs.memories / needs.spaces > 1e6 ||
    nodes > (needs.keyRequests > 0 ? measured.keyMix.nodesMax : measured.nodesMax) ||
    needs.dimensions > 0 ||
    ![1, 3].includes(needs.copies)
      ? ['Projected: nothing as large was measured. Run a load test before you buy.']
      : []),
  ].join('\n');
}

/** A count with an optional k, M or G for thousands, millions and billions. */
function readAmount(text: string): number {
  const match = /^(\d{1,15}(?:\.\d{1,6})?)([kMG]?)$/.exec(text.trim());
  const value = match ? Number(match[1]) * { '': 1, k: 1e3, M: 1e6, G: 1e9 }[match[2] as 'k']! : Number.NaN;
  if (!Number.isSafeInteger(value)) throw new InvalidArgumentError('Write a whole number, such as 500, 20k or 1.5M.');
  return value;
}

function readSize(text: string): number {
  const bytes = parseSize(text);
  if (bytes === undefined || bytes < 1) throw new InvalidArgumentError('Write a size such as 300B, 16GiB or 500GB.');
  return bytes;
}
