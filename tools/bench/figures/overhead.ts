/** How much longer the writes of one caller take with three nodes than with one. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { BenchContext } from '../bench-context.js';
import type { Figure } from '../figure.js';
import { httpCallers } from '../http-load.js';
import { engramSystem, primariesOf } from '../peers/engram-system.js';
import { PeerCluster } from '../peers/peer-cluster.js';
import { loadOn } from '../peers/write-loads.js';
import { inTurns, ratioOf, Series, type Caller } from '../rounds.js';

const body = JSON.stringify({ content: 'The delivery has left the depot.' });

const clients: Readonly<Record<string, (url: string, path: string) => Promise<readonly Caller[]>>> = {
  'curl for each write': async (url, path) => [{ ask: () => curl(url + path) }],
  'one connection': (url, path) => httpCallers(url, { path, bodies: [Buffer.from(body)], expectStatus: 201 }, 1),
};

export async function measureOverhead(world: BenchContext): Promise<Figure> {
  const { rounds, roundMs, warmUpMs } = world.sizes;
  const one = await PeerCluster.start(await engramSystem(world, 1));
  const three = await PeerCluster.start(await engramSystem(world, 3));
  try {
    const seriesOf = (client: string, cluster: PeerCluster, ack: string, at = 0): Series => {
      const open = () => clients[client]!(cluster.servers[at]!.url, `/api/v1/memory?ack=${ack}`);
      return new Series(loadOn(cluster, `${client}, ${ack}`, open), 1);
    };
    const [primary] = await primariesOf(three.servers[0]!, ['default']);
    await seriesOf('one connection', one, 'local').round(warmUpMs);
    await seriesOf('one connection', three, 'quorum', primary).round(warmUpMs);
    const groups = Object.keys(clients).map((client) => ({
      client,
      alone: seriesOf(client, one, 'local'),
      local: seriesOf(client, three, 'local', primary),
      quorum: seriesOf(client, three, 'quorum', primary),
    }));
    const all = groups.flatMap(({ alone, local, quorum }) => [alone, local, quorum]);
    await inTurns(world, all, rounds, (series) => series.round(roundMs * 0.3));
    return {
      name: 'overhead',
      title: 'One caller writes to the default space, at its primary among three nodes, and at a single node',
      bars: all.map((series) => series.bar()),
      findings: groups.flatMap(({ client, alone, local, quorum }) => [
        ratioOf(`${client}: time with local ÷ one node`, msOf(local), msOf(alone), 'ms', { atMost: 1.15 }),
        ratioOf(`${client}: time with quorum ÷ one node`, msOf(quorum), msOf(alone), 'ms', { atMost: 1.15 }),
      ]),
      notes: ['All servers share this machine and its disk.'],
    };
  } finally {
    await Promise.all([one.close(), three.close()]);
  }
}

/** The mean time of a write in each round. */
function msOf({ perSecond }: Series): number[] {
  return perSecond.map((rate) => 1_000 / rate);
}

async function curl(url: string): Promise<boolean> {
  await promisify(execFile)('curl', ['--silent', '--fail', '-H', 'content-type: application/json', '-d', body, url]);
  return true;
}
