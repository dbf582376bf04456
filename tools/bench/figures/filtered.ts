/** Searches among the memories of one user or team of a shared space, beside PostgreSQL with an index on each. */
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { inTurns, ratioOf, Series } from '../rounds.js';
import { filteredWorkloads } from '../search/filtered-workloads.js';
import { installPackages, missingPackage } from '../search/peer-packages.js';
import { postgresByOwner } from '../search/postgres.js';
import { LIMIT, ownerSizes, type SearchKind, type SearchServer } from '../search/search-system.js';
import { searchLoad, startEngram, startPeer, type Workload } from '../search/searchers.js';

export const filteredParts: readonly SearchKind[] = ['text', 'vectors'];

const CLIENTS = 16;
const WARM_SEARCHES = 10_000;
const AIM = { atLeast: 1.5 };

export async function measureFiltered(world: BenchContext, parts: readonly string[]): Promise<Figure> {
  if (missingPackage('pg')) installPackages(['pg']);
  const missing = postgresByOwner.missing();
  const all: Series[] = [];
  const findings: Finding[] = [];
  for (const kind of filteredParts.filter((part) => parts.includes(part))) {
    const { unfiltered, byOwner } = filteredWorkloads(world, kind);
    const engram = await startEngram(world, unfiltered);
    const peer = missing === undefined ? await startPeer(world, postgresByOwner, unfiltered) : undefined;
    const whole = await warmSeries(world, `${kind}, Engram, no filter`, engram, unfiltered);
    const rows = [];
    for (const [owner, workload] of byOwner) {
      const label = `${kind} of one ${owner}`;
      const checked = async (name: string, server: SearchServer): Promise<Series> => {
        findings.push({
          label: `${label}, recall@${LIMIT} of ${name}`,
          value: await workload.quality(server, {}),
          unit: '',
        });
        return warmSeries(world, `${label}, ${name}`, server, workload);
      };
      rows.push({ label, ours: await checked('Engram', engram), theirs: peer && (await checked('PostgreSQL', peer)) });
    }
    const series = [whole, ...rows.flatMap(({ ours, theirs }) => (theirs ? [ours, theirs] : [ours]))];
    await inTurns(world, series, world.sizes.rounds, (one) => one.round(world.sizes.roundMs / 4));
    await Promise.all([engram.stop(), peer?.stop()]);
    all.push(...series);
    for (const { label, ours, theirs } of rows) {
      findings.push(ratioOf(`${label}, CPU ÷ no filter`, ours.micros, whole.micros, 'µs', { atMost: 1 }));
      if (theirs === undefined) continue;
      findings.push(
        ratioOf(`${label}, ${CLIENTS} clients ÷ PostgreSQL`, ours.perSecond, theirs.perSecond, '/s', AIM),
        ratioOf(`${label}, CPU ÷ PostgreSQL`, ours.micros, theirs.micros, 'µs'),
        ours.callersShare(),
        theirs.callersShare(),
      );
    }
  }
  return {
    name: 'filtered',
    title: `The ${LIMIT} best of one user or team, among ${world.sizes.memories} memories on one node`,
    bars: all.map((series) => series.bar()),
    findings,
    notes: [
      missing === undefined ? `PostgreSQL: ${postgresByOwner.version()}.` : `PostgreSQL was left out: ${missing}.`,
      `A user has ${ownerSizes.user} memories and a team ${ownerSizes.team}, spread evenly over the space. PostgreSQL has a B-tree on each, and ranks the rows that it finds there.`,
    ],
  };
}

async function warmSeries(
  world: BenchContext,
  label: string,
  server: SearchServer,
  workload: Workload,
): Promise<Series> {
  world.progress(`warming up ${label}`);
  const warmUp = new Series(searchLoad(label, server, workload), CLIENTS);
  // Each thread of Engram compiles its code, which takes a number of calls, however busy the machine is.
  const searches = label.includes('Engram') ? WARM_SEARCHES : 1;
  do await warmUp.round(world.sizes.warmUpMs);
  while (warmUp.latency.summary().n < searches);
  return new Series(searchLoad(label, server, workload), CLIENTS);
}
