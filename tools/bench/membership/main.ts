/**
 * Measures membership between real processes on loopback, next to Serf in the same run: `npm run bench -- membership`.
 *
 * All clusters run at the same time, with equal settings, and meet the same kills and pauses. The build is measured. On
 * Linux as root, each cluster gets its own network namespace, in which all packets are counted, UDP and TCP.
 *
 * `--nodes 8,32`, `--profiles lan` (or `local`, `fast`), `--idle 60` seconds, `--kills 8`, `--pauses 3,4.5` seconds,
 * `--rounds 6` of these pauses, `--encrypted`, `--quick` for 4 nodes and short waits, `--json` for programs, `--stale`
 * to allow a build older than the sources.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Random } from '@engram/kernel';
import { complaintAboutBuild } from '../build-check.js';
import { describeMachine } from '../machine.js';
import { snapshotBuild } from './build-snapshot.js';
import { MembershipCluster, type Detection, type Pause } from './cluster.js';
import { engramKind, serfCommand, serfKind, serfVersion, type Kind } from './kinds.js';
import { openNetwork, type Network } from './network.js';
import { profiles, type Profile } from './profiles.js';
import { renderMembership, type Row } from './report.js';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '8,32' },
    profiles: { type: 'string', default: 'lan' },
    kills: { type: 'string', default: '8' },
    pauses: { type: 'string', default: '3,4.5' },
    rounds: { type: 'string', default: '6' },
    // Two intervals of Serf's full sync.
    idle: { type: 'string', default: '60' },
    encrypted: { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
    stale: { type: 'boolean', default: false },
  },
});

/** Time limit of the whole run, whatever hangs. */
const HARD_LIMIT_MS = 45 * 60_000;
const counts = values.quick ? [4] : values.nodes.split(',').map(Number);
const chosen = values.profiles.split(',') as Profile[];
const pausesMs = values.pauses.split(',').map((seconds) => Math.round(1_000 * Number(seconds)));
const rounds = values.quick ? 1 : Number(values.rounds);
const kills = values.quick ? 1 : Number(values.kills);
const idleMs = values.quick ? 5_000 : 1_000 * Number(values.idle);
/** Pause after the start, until its traffic has ended. */
const settleMs = values.quick ? 2_000 : 8_000;
/**
 * Pause between the return of a member and the next kill. Up to a second is added at random, so that kills occur in
 * every phase of the protocol.
 */
const betweenKillsMs = values.quick ? 1_000 : 2_500;

function complaint(): string | undefined {
  if (![...counts, ...pausesMs, kills, rounds, idleMs].every((value) => Number.isSafeInteger(value) && value >= 0))
    return 'Counts are whole numbers, and no count or time is negative.';
  if (counts.some((count) => count < 2) || idleMs === 0)
    return 'A cluster has two nodes at least, and is idle for more than 0 seconds.';
  const unknown = chosen.filter((profile) => !Object.hasOwn(profiles, profile));
  if (unknown.length > 0)
    return `No such profile: ${unknown.join(', ')}. Profiles: ${Object.keys(profiles).join(', ')}.`;
  return values.stale ? undefined : complaintAboutBuild(['packages/swim']);
}

const complained = complaint();
if (complained !== undefined) {
  console.error(complained);
  process.exit(2);
}

const progress = (text: string): void => console.error(`… ${text}`);
const scratch = mkdtempSync(join(tmpdir(), 'engram-membership-'));
const script = snapshotBuild(scratch);
const serf = serfCommand(scratch);
const kinds = chosen.flatMap((profile) => [
  engramKind(profile, script),
  ...(serf === undefined || profile === 'fast' ? [] : [serfKind(profile, serf)]),
]);
const networks: Network[] = [];
const running: { readonly kind: Kind; readonly nodes: number; readonly cluster: MembershipCluster }[] = [];

async function endEverything(): Promise<void> {
  await Promise.all(running.map(({ cluster }) => cluster.stop()));
  for (const network of networks) network.close();
  rmSync(scratch, { recursive: true, force: true });
}

async function giveUp(why: string): Promise<void> {
  console.error(why);
  await endEverything();
  process.exit(1);
}
setTimeout(() => void giveUp(`Given up after ${HARD_LIMIT_MS / 60_000} minutes.`), HARD_LIMIT_MS).unref();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => void giveUp(`Ended by ${signal}.`));

async function measure({ kind, nodes, cluster }: (typeof running)[number]): Promise<Row> {
  const what = `${kind.name} ${kind.profile}, ${nodes} nodes`;
  // Clusters of one size draw the same victims and delays.
  const random = Random.fromSeed(values.seed);
  const idle = await cluster.idle(idleMs);
  const loadIdle = loadavg()[0]!;
  const detections: Detection[] = [];
  for (let kill = 1; kill <= kills; kill += 1) {
    await pause(betweenKillsMs + random.below(1_000));
    const detection = await cluster.killOne(1 + random.below(nodes - 1));
    progress(
      `${what}: kill ${kill} of ${kills}: first ${(detection.firstMs / 1_000).toFixed(2)} s, all ${(detection.allMs / 1_000).toFixed(2)} s`,
    );
    detections.push(detection);
  }
  const loadKills = loadavg()[0]!;
  await pause(betweenKillsMs);
  const pauses: Pause[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    progress(`${what}: pauses, round ${round} of ${rounds}`);
    for (const forMs of pausesMs) {
      await pause(random.below(1_000));
      // In turn, so that a member has recovered its local health before its next pause.
      pauses.push(await cluster.pauseOne(pauses.length % nodes, forMs));
    }
  }
  return {
    kind: kind.name,
    profile: kind.profile,
    nodes,
    encrypted: values.encrypted,
    idle,
    detections,
    pauses,
    falseDeaths: cluster.falseDeaths,
    loadAverage: { idle: loadIdle, kills: loadKills },
  };
}

try {
  for (const nodes of counts) {
    for (const kind of kinds) {
      progress(`${kind.name} ${kind.profile}, ${nodes} nodes: starting`);
      networks.push(await openNetwork());
      running.push({
        kind,
        nodes,
        cluster: await MembershipCluster.start(kind, nodes, values.encrypted, networks.at(-1)!),
      });
    }
  }
  await pause(settleMs);
  progress(`idle for ${idleMs / 1_000} s`);
  const rows = await Promise.all(running.map(measure));
  const network = networks[0]!;
  const notes = [
    ...(serf === undefined
      ? ['Serf is not on the PATH, so engram is measured alone. To compare them, install the Debian package `serf`.']
      : ['Serf’s acks carry network coordinates, which its agent cannot switch off.']),
    network.uncounted === undefined
      ? '`idle B/s` is per node, UDP and TCP, counted by the network with IP headers; `metered` is the library’s own count with 28 bytes for each datagram.'
      : `Bytes were not counted, because ${network.uncounted}; what is metered is by the library itself, with 28 bytes for each datagram.`,
  ];
  const report = {
    format: 1 as const,
    machine: describeMachine(),
    ...(serf !== undefined && { serf: serfVersion(serf, network) }),
    idleSeconds: idleMs / 1_000,
    rows,
    notes,
  };
  console.log(values.json ? JSON.stringify(report, undefined, 2) : renderMembership(report));
} finally {
  await endEverything();
}
process.exit();
