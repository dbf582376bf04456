import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import type { Address } from '../../core/index.js';
import { HostResolver } from './host-resolver.js';

const at = (text: string) => text as Address;

function resolverOf(answers: Record<string, readonly string[] | 'hangs'>) {
  const asked: string[] = [];
  const clock = new ManualClock();
  const lookup = async (name: string): Promise<readonly string[]> => {
    asked.push(name);
    const literals = answers[name];
    if (!literals) throw new Error('no such name');
    return literals === 'hangs' ? new Promise(() => undefined) : literals;
  };
  const hosts = new HostResolver({ lookup, limitMs: 5_000, clock, reaches: (family) => family === 4 });
  /** Resolves with the hosts to which it went. Later ones are added to the list. */
  const send = (how: 'forDatagram' | 'forStream') => async (to: string) => {
    const went: (string | undefined)[] = [];
    hosts[how](at(to), (endpoint) => went.push(endpoint?.host));
    await new Promise(setImmediate);
    return went;
  };
  return { hosts, asked, clock, answers, datagram: send('forDatagram'), stream: send('forStream') };
}

test('IP addresses need no lookup', async () => {
  const { datagram, stream, asked } = resolverOf({});
  expect([await datagram('10.0.0.1:5'), await stream('10.0.0.1:5'), asked]).toEqual([['10.0.0.1'], ['10.0.0.1'], []]);
});

test('a name is looked up once for many datagrams, to the first address that the sockets can reach', async () => {
  const { datagram, asked, clock } = resolverOf({ db: ['fd00::1', '10.0.0.1'] });
  expect(await datagram('db:5')).toEqual(['10.0.0.1']);
  clock.advance(29_000);
  expect([await datagram('db:6'), asked]).toEqual([['10.0.0.1'], ['db']]);
});

test('four lookups run at once, and the others wait for their turn', async () => {
  const names = Array.from({ length: 200 }, (_, i) => `n${i}`);
  const { stream, asked } = resolverOf(Object.fromEntries(names.map((name, i) => [name, [`10.0.0.${i}`]])));
  const opening = names.map((name) => stream(`${name}:5`));
  expect(asked).toHaveLength(4);
  expect(await Promise.all(opening)).toEqual(names.map((_, i) => [`10.0.0.${i}`]));
});

test('an address stands for a name only until the name moves', async () => {
  const { hosts, stream, answers, clock } = resolverOf({ db: ['10.0.0.1'] });
  await stream('db:5');
  expect([hosts.spelling(at('10.0.0.1:5')), hosts.spelling(at('10.0.0.1:6'))]).toEqual(['db:5', '10.0.0.1:6']);
  answers['db'] = ['10.0.0.2'];
  clock.advance(500);
  expect([await stream('db:5'), hosts.spelling(at('10.0.0.1:5'))]).toEqual([['10.0.0.2'], '10.0.0.1:5']);
});

test('a start under a name outdates even the lookup that is running', async () => {
  const { hosts, stream, datagram, answers, clock } = resolverOf({ db: ['10.0.0.1'] });
  await stream('db:5');
  clock.advance(30_000);
  const sent = datagram('db:5');
  answers['db'] = ['10.0.0.2'];
  hosts.started(at('db:5'));
  expect([await stream('db:5'), await sent]).toEqual([['10.0.0.2'], ['10.0.0.1', '10.0.0.2']]);
});

test('the last address is used if a lookup fails or hangs', async () => {
  const { stream, datagram, clock, answers } = resolverOf({ db: ['10.0.0.1'] });
  await stream('db:5');
  clock.advance(30_000);
  delete answers['db'];
  expect(await datagram('db:5')).toEqual(['10.0.0.1']);
  clock.advance(500);
  answers['db'] = 'hangs';
  const first = await stream('db:5');
  clock.advance(50);
  expect([first, await stream('db:5')]).toEqual([['10.0.0.1'], ['10.0.0.1']]);
});

test('a name that does not resolve is looked up again, but not for every datagram', async () => {
  const { datagram, stream, clock, asked } = resolverOf({});
  expect([await stream('db:5'), await datagram('db:5'), asked]).toEqual([[undefined], [undefined], ['db']]);
  clock.advance(500);
  await datagram('db:5');
  expect(asked).toEqual(['db', 'db']);
});

test('a stream that was cancelled during the lookup is not opened', async () => {
  const { hosts, stream } = resolverOf({ db: ['10.0.0.1'] });
  const opened: unknown[] = [];
  hosts.forStream(at('db:5'), (endpoint) => opened.push(endpoint))!();
  expect([await stream('db:5'), opened]).toEqual([['10.0.0.1'], []]);
});
