import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { describe, expect, test } from 'vitest';
import { createSwim, EngramError } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';

const seeds = ['10.0.0.1:7946'];
const bytes = Uint8Array.of(104, 255);

/** A simulated cluster. Each member has the options that `optionsOf` gives for its address, and records its changes. */
function clusterOf(optionsOf) {
  const world = new SimWorld({ seed: 1 });
  const run = (ms) => runAsync(world, { untilMs: world.nowMs + ms });
  const changes = {};
  async function start(name) {
    const address = `10.0.0.${Object.keys(changes).length + 1}:7946`;
    changes[name] = [];
    let node;
    async function boot(env) {
      const machine = { clock: env.clock, machine: simulatedMachine(env) };
      node = await createSwim({ cluster: 'shop', name, metadata: bytes, ...optionsOf(address), ...machine });
      node.on('change', ({ type, member }) => changes[name].push(`${type} ${member.name}`));
      await node.join();
    }
    world.addNode(name, (env) => (void boot(env), {}), { address });
    await run(3_000);
    return node;
  }
  return { world, run, start, changes };
}

describe.each([
  ['the option names of 0.6.0', (bind) => ({ bind, seeds }), true],
  ['the current option names', (listen) => ({ listen, peers: seeds }), false],
  ['a new name without a value', (bind) => ({ bind, seeds, directory: undefined }), false],
  ['names of both kinds', (bind) => ({ bind, peers: seeds }), false],
])('a program with %s', (_, optionsOf, isOld) => {
  test(`gets ${isOld ? 'internal' : 'the code'} for an EngramError of a handler`, async () => {
    const { run, start } = clusterOf(optionsOf);
    const [a, b] = [await start('a'), await start('b')];
    b.handle(() => Promise.reject(new EngramError('unavailable', 'no stock', { details: { sku: 7 } })));
    const failed = a.request('b', '').catch((error) => error);
    await run(100);

    const error = await failed;
    expect(error).toMatchObject({ code: isOld ? 'internal' : 'unavailable', retryable: !isOld });
    expect(error.details).toEqual({ member: 'b', mayHaveRun: true, ...(!isOld && { sku: 7 }) });
    expect(error.cause?.code).toBe(isOld ? 'unavailable' : undefined);
  });

  test(`prints text as text, and other bytes as ${isOld ? 'numbers' : 'text'}`, async () => {
    const { run, start } = clusterOf(optionsOf);
    const [a, b] = [await start('a'), await start('b')];
    const printed = [`${a.members.get('b').metadata}`];
    const print = (received) => void printed.push(`${received}`);
    a.on('message', (event) => print(event.bytes));
    a.on('broadcast', (event) => print(event.bytes));
    a.handle((received) => (print(received), received));

    void b.request('a', bytes).then(print);
    void b.send('a', bytes);
    void b.send('a', bytes, { reliable: false });
    void b.broadcast('news', bytes);
    await run(100);
    expect(printed.splice(0)).toEqual(Array(6).fill(isOld ? '104,255' : 'h\ufffd'));
    void b.send('a', 'hi');
    await run(100);
    expect(printed).toEqual(['hi']);
  });

  test(`hears ${isOld ? 'of a' : 'of no'} member that left before it came`, async () => {
    const { run, start, changes } = clusterOf(optionsOf);
    await start('a');
    void (await start('former')).leave();
    await run(3_000);
    await start('late');
    expect(changes['late'].includes('left former')).toBe(isOld);
  });

  test(`${isOld ? 'finds' : 'does not find'} a member without a route in reachable`, async () => {
    const { world, run, start, changes } = clusterOf(optionsOf);
    const a = await start('a');
    await start('b');
    world.network.disturb('*', '*', { streamRefuse: 1 });
    a.request('b', '').catch(() => undefined);
    await run(15_000);
    expect(a.members.reachable.map(({ name }) => name)).toEqual(isOld ? ['a', 'b'] : ['a']);
    expect(changes['a'].includes('updated b')).toBe(!isOld);
  });
});
