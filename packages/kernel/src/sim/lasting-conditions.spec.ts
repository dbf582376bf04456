import { expect, test } from 'vitest';
import { plusMs } from '../index.js';
import { SimWorld } from './index.js';
import { rulesOf, setFirewall } from './lasting-conditions.js';

const byte = new Uint8Array([1]);
const directions = ['a>b', 'b>a', 'a>c', 'b>c'];

/** What fails under a condition of `a`: a datagram, a connection from before it began, or a new one. */
function failuresUnder(condition, afterwards = (_world) => undefined) {
  const world = new SimWorld({ seed: 1 });
  const worked = new Set();
  const refused = [];
  for (const id of ['a', 'b', 'c'])
    world.addNode(
      id,
      (env) => {
        env.datagrams.onReceive((from) => worked.add(`udp ${from[0]}>${id}`));
        env.streams.onAccept((stream) => ({ onData: () => stream.write(byte) }));
        for (const direction of directions.filter((each) => each.startsWith(id))) {
          const to = `${direction[2]}:1`;
          const connect = (age) =>
            env.streams.connect(to, {
              onData: () => worked.add(`${age} ${direction}`),
              onClosed: (why) => why === 'refused' && refused.push(direction),
            });
          let old;
          env.clock.schedule(plusMs(env.clock.now(), 100), () => (old = connect('old')));
          env.clock.schedule(plusMs(env.clock.now(), 1_000), () => {
            env.datagrams.send(to, byte);
            old.write(byte);
            connect('new').write(byte);
          });
        }
        return {};
      },
      { address: `${id}:1` },
    );
  world.at(500, () => setFirewall(world, rulesOf({ node: 'a', peer: 'b', ...condition })));
  world.at(600, () => afterwards(world));
  world.run({ untilMs: 30_000 });
  const all = ['udp', 'old', 'new'].flatMap((kind) => directions.map((direction) => `${kind} ${direction}`));
  return [...all.filter((each) => !worked.has(each)), ...refused.map((each) => `refused ${each}`)].join(', ');
}

test.each([
  ['deaf', 'udp b>a, old b>a, new b>a'],
  ['deaf-tcp', 'old b>a, new b>a'],
  ['no-accept', 'new b>a'],
  ['refuses', 'new b>a, refused b>a'],
  ['no-dial', 'old a>b, old a>c, new a>b, new a>c'],
  ['no-udp', 'udp a>b, udp b>a, udp a>c'],
  ['no-tcp', 'old a>b, old b>a, old a>c, new a>b, new b>a, new a>c'],
  ['one-way', 'udp a>b, old a>b, old b>a, new a>b, new b>a'],
])('the condition %s stops only %s', (kind, failures) => {
  expect(failuresUnder({ kind })).toBe(failures);
});

test('a condition of one port spares the others', () => {
  expect(failuresUnder({ kind: 'deaf', port: 1 })).toBe('udp b>a, old b>a, new b>a');
  expect(failuresUnder({ kind: 'deaf', port: 2 })).toBe('');
});

test('a condition outlasts a heal, and ends when it is lifted', () => {
  expect(failuresUnder({ kind: 'no-accept' }, (world) => world.network.heal())).toBe('new b>a');
  expect(failuresUnder({ kind: 'no-accept' }, (world) => setFirewall(world, []))).toBe('');
});
