/** What a put by key costs beside a plain store of such a text and the same metadata. */
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding } from '../figure.js';
import { runHttpLoad } from '../http-load.js';
import { expectMemories } from '../node-api.js';
import { schedulerSeconds } from '../process-facts.js';
import { ratioOf, untilIdle } from '../rounds.js';

const AIM = { atMost: 1.5 };

const kinds = [
  { label: 'one key after 10 000 puts, one caller', keys: 1, connections: 1, before: 10_000, requests: 1_000 },
  { label: '5 000 keys that are replaced, 16 callers', keys: 5_000, connections: 16, before: 10_000, requests: 5_000 },
  { label: 'new keys, 16 callers', keys: Infinity, connections: 16, before: 1_000, requests: 5_000 },
];

export async function measurePuts(world: BenchContext): Promise<Figure> {
  const node = await world.startNode(world.directory());
  const findings: Finding[] = [];
  // If one side repeated the texts of the other, it would find their stems in the cache.
  let texts = 0;
  for (const [number, { label, keys, connections, before, requests }] of kinds.entries()) {
    world.progress(label);
    const sent = { put: 0, plain: 0 };
    const cpuMicros = async (side: keyof typeof sent, count: number): Promise<number> => {
      const bodies = Array.from({ length: count }, () => {
        const at = sent[side]++;
        const key = side === 'put' ? `fact/${at % keys}` : undefined;
        const content = world.corpus.memory(texts++ % world.sizes.memories).content;
        return Buffer.from(
          JSON.stringify({ key, content, memory_space: `${side}-${number}`, metadata: { user: at % 100 } }),
        );
      });
      const from = schedulerSeconds(node.pid).running;
      await runHttpLoad({
        url: node.url,
        path: '/api/v1/memory',
        bodies,
        expectStatus: 201,
        connections,
        requests: count,
      });
      await untilIdle({ cpuSeconds: () => schedulerSeconds(node.pid).running });
      return ((schedulerSeconds(node.pid).running - from) * 1e6) / count;
    };
    await cpuMicros('put', before);
    await cpuMicros('plain', requests);
    const [puts, plain]: [number[], number[]] = [[], []];
    while (puts.length < world.sizes.rounds) {
      puts.push(await cpuMicros('put', requests));
      plain.push(await cpuMicros('plain', requests));
    }
    await expectMemories(node.url, `put-${number}`, Math.min(keys, sent.put));
    findings.push(ratioOf(`${label}, CPU put ÷ plain`, puts, plain, 'µs', AIM));
  }
  await node.kill('SIGKILL');
  return {
    name: 'puts',
    title: 'Puts by key on one node, over HTTP',
    bars: [],
    findings,
    notes: ['CPU time is that of the server, and includes the commits that follow a round.'],
  };
}
