import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { mapOf } from '../../../test/maps.js';
import { failure, SteppedClock } from '../../../test/stand-ins.js';
import { startupGraceMs } from '../../core/node-directory.js';
import { ReportedMembership } from './reported-membership.js';

/** Node `c` has met `a` and `d`, but not `b`. Its membership is a stand-in, whose events the test emits. */
function reported(more = {}) {
  const [clock, lines] = [new SteppedClock(), []];
  const all = [...'dca'].map((name) => ({ name, state: 'alive', address: `${name}:1`, generation: 2, incarnation: 3 }));
  const members = { all, get: (id) => all.find(({ name }) => name === id) };
  const swim = Object.assign(new EventEmitter(), { name: 'c', cluster: 'shop', self: all[1], members });
  const cluster = {
    formation: () => ({ state: 'joined', clusterId: 'ours' }),
    meet: () => lines.push('meets'),
    refuses: () => false,
  };
  const driver = { map: () => mapOf([...'abcd'], []) };
  const log = Object.fromEntries(
    ['info', 'warn', 'error'].map((level) => [level, (_, text) => lines.push(`${level}: ${text}`)]),
  );
  const membership = new ReportedMembership(
    { swim, cluster, driver, clock, observe() {}, announce() {}, ...more },
    { wallClockMs: () => clock.ms, log },
  );
  return { membership, swim, cluster, clock, lines, a: members.get('a') };
}

test('a node lists itself first, and a member that it has never met as dead once its start is over', () => {
  const { membership, clock } = reported();
  const seen = () => [
    membership
      .nodes()
      .map(({ id }) => id)
      .join(''),
    membership.stateOf('a'),
    membership.stateOf('b'),
  ];
  clock.advance(startupGraceMs - 1);
  expect(seen()).toEqual(['cad', 'alive', undefined]);
  clock.advance(1);
  expect(seen()).toEqual(['cabd', 'alive', 'dead']);
  expect(membership.node('b')).toEqual({
    id: 'b',
    state: 'dead',
    epoch: 0,
    incarnation: 0,
    changedAtMs: startupGraceMs,
    self: false,
  });
});

test('a member shows its metadata and the time of its last change', () => {
  const { membership, swim, clock, lines, a } = reported();
  const services = { http: 'a:2', grpc: 'a:3', version: '5' };
  const condition = { lackOfRoom: { reason: 'full' }, problems: ['p'], warnings: ['w'], keyIds: ['k'] };
  a.metadata = { ...services, ...condition, minorityMode: true };
  clock.advance(7);
  for (const type of ['updated', 'suspect', 'dead', 'restarted']) swim.emit('change', { type, member: a });
  expect(membership.node('a')).toEqual({
    id: 'a',
    state: 'alive',
    address: 'a:1',
    services,
    ...condition,
    isInMinorityMode: true,
    epoch: 2,
    incarnation: 3,
    changedAtMs: 7,
    self: false,
  });
  expect(lines).toEqual(['warn: a node is suspect', 'warn: a node is dead', 'info: a node was restarted']);
});

test('another cluster of the same name is logged once a minute, and is a failure until it is silent for one', () => {
  const { membership, swim, clock, lines } = reported();
  swim.emit('rejected', { reason: 'unknown-key', meaning: 'another key' });
  expect([lines.splice(0), membership.failure()]).toEqual([['warn: packets were dropped: another key'], undefined]);
  const linesAfter = (ms) => (
    clock.advance(ms), swim.emit('rejected', { reason: 'other-cluster-id', from: 'x:1' }), lines.length
  );
  expect([5, 59_999, 1, 10].map(linesAfter)).toEqual([1, 1, 2, 2]);
  clock.advance(59_999);
  expect(membership.failure()).toContain('x:1 belongs to another cluster that is also called shop, not to ours;');
  clock.advance(1);
  expect(membership.failure()).toBeUndefined();
});

test('a failure that needs a restart is named before a lack of room', () => {
  const { membership, cluster } = reported();
  cluster.lackOfRoom = 'full';
  expect(membership.failure()).toBe('full');
  Object.assign(cluster, { failure: 'broken', needsRestart: true });
  expect([membership.failure(), membership.needsRestart]).toEqual(['broken', true]);
});

test('a seed that cannot be resolved is logged every ten seconds', () => {
  const { swim, clock, lines } = reported();
  const linesAfter = (ms) => (clock.advance(ms), swim.emit('seed-failed', { seed: 'x:1' }), lines.length);
  expect([0, 9_999, 1].map(linesAfter)).toEqual([1, 1, 2]);
});

test.each([
  ['one seed of two', () => ({ contacted: ['a'], failed: ['b'] }), /^info: met other nodes,meets$/],
  ['a silent seed', () => ({ contacted: [], failed: ['b'] }), /^warn: no seed responded.*,meets$/],
  ['no seed', () => ({ contacted: [], failed: [] }), /^info: waiting for other nodes.*,meets$/],
  ['an error', () => failure('unavailable'), /^warn: no seed responded.*,meets$/],
  ['a closed node', () => failure('shutting_down'), /^$/],
])('what a join does that finds %s', async (_, contactSeeds, expected) => {
  const { membership, lines } = reported({ contactSeeds });
  await membership.join({});
  expect(lines.join()).toMatch(expected);
});

test('the handover and the leave share one time limit', async () => {
  const aborted: boolean[] = [];
  const { membership, clock } = reported({
    close() {},
    handOver: async () => clock.advance(700),
    async leave(_, signal: AbortSignal) {
      for (const ms of [299, 1]) {
        clock.advance(ms);
        aborted.push(signal.aborted);
      }
      return { confirmed: true };
    },
  });
  await membership.leave(1_000);
  expect(aborted).toEqual([false, true]);
});
