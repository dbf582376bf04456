import { plusMs, type Instant } from '@engram/kernel';
import { ballotZero } from '@engram/placement/core';
import { expect, test } from 'vitest';
import { decodeQueue, encodeQueue, queuePrefix } from '../turns/turn-queue.js';
import { EraReservation, meetEra } from './eras.js';
import { nextRecoveryStep, type PlannedRecovery, type RecoveryFacts } from './next-step.js';
import type { MapState, Survey } from './survey.js';

const card = (id: string) => ({ id, storageId: `disk-${id}`, addresses: {}, zone: '', rack: '', capacity: 1 });
const cards = (ids: string) => [...ids].map(card);

/** Nodes a to e. The first three vote, and have the only partition. */
function state(content: object = {}, register: object = {}): MapState {
  const table = [{ epoch: 5, primary: 'a', followers: ['b', 'c'] }];
  const value = { roster: cards('abcde'), table, ...content };
  return { version: 10, voters: cards('abc'), value, ...register } as unknown as MapState;
}

function survey(id: string, fields: Partial<Survey> = {}): Survey {
  return { card: card(id), era: 0, highestEra: 0, chosen: state(), replicas: new Map(), ...fields } as Survey;
}

const upTo = (epoch: number, seq: number) => ({
  replicas: new Map([[0, { epoch, seq, promised: epoch, hasEntries: true }]]),
});

function step(...surveys: Survey[]): PlannedRecovery {
  const facts = { self: surveys[0]!.card.id, founding: {}, wallClockMs: 0, salt: 0 } as RecoveryFacts;
  return nextRecoveryStep(surveys, facts) as PlannedRecovery;
}

test('a copy that the map does not count becomes the primary if it has the most', () => {
  expect(step(survey('c', upTo(5, 7)), survey('d', upTo(5, 9))).state.value.table).toMatchObject([
    { primary: 'd', followers: ['c'] },
  ]);
  expect(step(survey('d'), survey('e', upTo(2, 3)))).toMatchObject({
    losses: { partitions: ['behind'] },
    state: { value: { table: [{ primary: 'e' }] } },
  });
});

test('a surviving primary makes a partition whole, unless its entries show that the map is outdated', () => {
  expect(step(survey('a', upTo(5, 9))).losses.partitions).toEqual(['whole']);
  expect(step(survey('a', upTo(6, 9))).losses.partitions).toEqual(['behind']);
});

test('a change of voters that is half done needs both majorities', () => {
  const vote = {
    ballot: ballotZero,
    state: state({}, { version: 11, voters: cards('abcd'), previousVoters: cards('abc') }),
  };
  expect(step(survey('a', { vote }), survey('b')).kind).toBe('begin-era');
  expect(step(survey('a', { vote }), survey('b'), survey('d')).kind).toBe('none');
});

test('new voters do not count while no survivor knows that they were chosen', () => {
  const known = {
    chosen: state({}, { voters: cards('a') }),
    vote: { ballot: ballotZero, state: state({}, { version: 11 }) },
  };
  expect(step(survey('b', known), survey('c', known)).kind).toBe('begin-era');
});

test('no era begins while a survivor holds a lease, or has yet to enter the last one', () => {
  expect(step(survey('a', { holdsLease: true })).kind).toBe('wait');
  expect(step(survey('a'), survey('d', { era: 9 })).kind).toBe('wait');
});

test('no token from before a new era is granted in it', () => {
  const claims = [8, 9].map((token) => ({ token, node: 'a' as never, generation: 1, run: 'x' }));
  const chosen = state({ values: { [`${queuePrefix}jobs`]: encodeQueue({ claims }) } });
  const { version, value } = step(survey('a', { chosen, highestEra: 2 ** 40 })).state;
  expect(version).toBeGreaterThan(2 ** 40);
  expect(decodeQueue(value.values![`${queuePrefix}jobs`]!)?.claims).toEqual([]);
});

test('of two nodes that have given each other up, the one of the earlier era stops', () => {
  const alone = (id: string, lost: string, era: number): Survey =>
    survey(id, { era, chosen: state({ roster: cards(id), removed: cards(lost) }, { version: era }) });
  const [a, b] = [alone('a', 'b', 100), alone('b', 'a', 200)];
  expect([meetEra(a, b).kind, meetEra(b, a).kind]).toEqual(['stop', 'stay']);
  expect([meetEra(survey('d'), b).kind, meetEra(survey('d', upTo(5, 1)), b).kind]).toEqual(['enter', 'stop']);
});

test('a reservation keeps other recoveries out until it expires', () => {
  const reservation = new EraReservation();
  const [now, later] = [0 as Instant, plusMs(0 as Instant, 5_000)];
  expect(reservation.reserve('a' as never, 100, now)).toBe(true);
  expect(reservation.reserve('b' as never, 200, now)).toBe(false);
  expect(reservation.reserve('b' as never, 200, later)).toBe(true);
  expect(reservation.allows(100, later)).toBe(false);
});
