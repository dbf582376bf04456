/** The scripts for operators, each against a healthy cluster and then against the same one without a majority. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { ClusterProcesses, whenSettled, type ClusterNodeProcess } from '../../harness/cluster-processes.js';
import { freePorts } from '../../harness/free-ports.js';

const scripts = resolve(import.meta.dirname, '../../../ops');
const { version } = JSON.parse(readFileSync(resolve(scripts, '../../apps/server/package.json'), 'utf8'));
const limitMs = 240_000;

let directory: string;
let cluster: ClusterProcesses;
let nodes: ClusterNodeProcess[];

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-ops-'));
  cluster = new ClusterProcesses(directory);
  const ports = await freePorts(3);
  const environment = {
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '3',
    ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: ports.map((port) => `127.0.0.1:${port}`).join(','),
    ENGRAM_BACKUP_DIRECTORY: join(directory, 'backups'),
  };
  const start = (swimPort: number, at: number): Promise<ClusterNodeProcess> => {
    // One node archives the log of all.
    const archive: Record<string, string> = at === 0 ? { ENGRAM_BACKUP_ARCHIVE_EVERY_MS: '1000' } : {};
    return cluster.start({ name: `engram-${at + 1}`, swimPort, environment: { ...environment, ...archive } });
  };
  nodes = await Promise.all(ports.map(start));
  await whenSettled(nodes, limitMs);
});

afterAll(async () => {
  await cluster?.close();
  rmSync(directory, { recursive: true, force: true });
});

interface Ended {
  readonly code: number;
  readonly output: string;
}

function run(script: string, ...args: readonly string[]): Promise<Ended> {
  const options = { cwd: directory, timeout: limitMs, env: { ...process.env, ENGRAM_URL: nodes[0]!.url } };
  return new Promise((settle) => {
    execFile(join(scripts, script), args, options, (error, stdout, stderr) => {
      settle({ code: error === null ? 0 : Number(error.code ?? 1), output: stdout + stderr });
    });
  });
}

/** Repeats a script that ends in another way, because nodes on a busy machine may refuse something for a moment. */
async function expectToEnd([script, ...args]: readonly [string, ...string[]], code: number, output: RegExp) {
  const wanted = { code, output: expect.stringMatching(output) as string };
  await vi.waitFor(async () => expect(await run(script, ...args)).toEqual(wanted), {
    timeout: limitMs,
    interval: 1_000,
  });
}

interface Case {
  readonly script: string;
  readonly args?: readonly string[];
  /** Exit code and words, in a healthy cluster and after two of its three nodes were killed. */
  readonly healthy: readonly [code: number, output: RegExp];
  readonly broken: readonly [code: number, output: RegExp];
}

const cases: readonly Case[] = [
  {
    script: 'cluster_health_check.sh',
    healthy: [0, /All checks passed: 3 nodes/],
    broken: [1, /3 of 3 nodes are not/],
  },
  {
    script: 'validate_cluster_consistency.sh',
    args: ['--timeout', '10'],
    healthy: [0, /All copies are equal/],
    broken: [1, /not known to be equal after 10 s.*missing_nodes/],
  },
  {
    script: 'validate_cluster_balance.sh',
    healthy: [0, /PASS: the fullest node is 0/],
    broken: [1, /partitions lack copies/],
  },
  {
    script: 'validate_partition_recovery.sh',
    healthy: [0, /The cluster has recovered/],
    broken: [1, /is still cut off/],
  },
  {
    script: 'validate_replica_promotion.sh',
    args: ['--node', 'engram-3'],
    healthy: [1, /engram-3 still leads \d+ partitions/],
    broken: [1, /engram-3 still leads \d+ partitions/],
  },
  {
    script: 'validate_replica_promotion.sh',
    args: ['--node', 'typo'],
    healthy: [1, /typo[^]*hint: /],
    broken: [1, /typo[^]*hint: /],
  },
  {
    script: 'capacity_planner.sh',
    args: ['--memories', 'lots'],
    healthy: [2, /Write a whole number/],
    broken: [2, /Write a whole number/],
  },
  {
    script: 'check_version_compatibility.sh',
    args: ['--to', version],
    healthy: [0, /COMPATIBLE/],
    broken: [1, new RegExp(`cannot be upgraded to ${version}`)],
  },
  {
    script: 'check_version_compatibility.sh',
    args: ['--from', '0.0.9', '--to', '0.2.0'],
    healthy: [1, /the node runs .*, not 0\.0\.9/],
    broken: [1, /the node runs .*, not 0\.0\.9/],
  },
  { script: 'engram_diagnostics.sh', healthy: [0, /All checks passed/], broken: [1, /nodes are not healthy/] },
  { script: 'engram-backup.sh', healthy: [0, /can be restored/], broken: [1, /no backup was made/] },
  {
    script: 'engram-backup.sh',
    args: ['incremental', '--from', 'backups', '--copy-to', 'elsewhere'],
    healthy: [0, /copied \d+ backups/],
    broken: [0, /copied \d+ backups/],
  },
  // The backups are on a disk of the node that is left.
  { script: 'validate_backup_consistency.sh', healthy: [0, /is intact/], broken: [0, /is intact/] },
  {
    script: 'validate_backup_consistency.sh',
    args: ['--snapshot', '20260101T000000Z-000000'],
    healthy: [1, /cannot be used/],
    broken: [1, /cannot be used/],
  },
  {
    script: 'validate_point_in_time.sh',
    healthy: [0, /can be restored/],
    broken: [0, /can be restored/],
  },
  {
    script: 'benchmark.sh',
    args: ['--mode', 'mixed', '--read-pct', '70', '--write-pct', '30', '--target-ops', '20', '--duration', '2'],
    healthy: [0, /p99/],
    broken: [1, /FAILED/],
  },
  {
    script: 'benchmark.sh',
    args: ['--workload', 'keys', '--keys', '20', '--target-ops', '20', '--duration', '1'],
    healthy: [0, /updates/],
    broken: [1, /FAILED/],
  },
  {
    script: 'latency_test.sh',
    args: ['--target-ops', '50', '--duration', '2', '--p99', '60000'],
    healthy: [0, /PASS/],
    broken: [1, /FAILED/],
  },
  {
    script: 'load_test_distributed.sh',
    args: ['--target-ops', '50', '--duration', '2', '--p99', '0'],
    healthy: [1, /All checks passed[^]*longer than 0 ms/],
    broken: [1, /nodes are not healthy/],
  },
];

const titled = cases.map((each) => [[each.script, ...(each.args ?? [])].join(' '), each] as const);

test.each(titled)('in a healthy cluster: %s', async (_title, { script, args = [], healthy: [code, output] }) => {
  await expectToEnd([script, ...args], code, output);
});

test('the checks around a change count the memories, and compare the load with a number of nodes', async () => {
  await expectToEnd(['../../apps/server/bin/engram.js', 'store', 'The cat is called Ash', '--id', 'cat'], 0, /cat/);
  await Promise.all([
    expectToEnd(['engram_diagnostics.sh', '--validate-baseline'], 0, /default[^]*PASS: the baseline/),
    expectToEnd(['capacity_planner.sh', '--current-load', '--target-nodes', '4'], 0, /needs 3 of 4 nodes/),
    expectToEnd(['capacity_planner.sh', '--current-load', '--target-nodes', '2'], 1, /needs 3 nodes, more than 2/),
    expectToEnd(
      ['validate_partition_recovery.sh', '--before', '1'],
      0,
      / 0 stored before the split, [1-9]\d* during it, 0 after/,
    ),
    expectToEnd(['benchmark.sh', '--nodes', '5'], 1, /3 nodes are alive, not 5/),
  ]);
});

describe('when two of three nodes were killed', () => {
  beforeAll(async () => {
    await Promise.all(nodes.slice(1).map((node) => node.kill('SIGKILL')));
    await vi.waitFor(async () => expect((await run('../../apps/server/bin/engram.js', 'status')).code).toBe(4), {
      timeout: limitMs,
      interval: 1_000,
    });
  });

  // Many of them wait for a timeout.
  test.concurrent.each(titled)('%s', async (_title, { script, args = [], broken: [code, output] }) => {
    await expectToEnd([script, ...args], code, output);
  });
});
