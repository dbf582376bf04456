import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, node, placed } from '../../test/maps.js';
import { EmptyPartitions } from './empty-partitions.js';

const moving = { from: node('c'), to: node('d') };
const mapWith = (placement) => mapOf(['a', 'b', 'c', 'd'], [placement]);
const marked = mapWith(placed('a', ['b', 'c'], { epoch: 5, moving }));
const calm = placed('a', ['b', 'c'], { epoch: 4 });
const [now, fenceBy] = [instant(0), instant(2_000)];

/** Node `a`, whose partition is empty in epoch 4. */
function primary({ complete = ['b', 'c'], dead = [], isReceiving = true, takesReplicas = true, isEmpty = true } = {}) {
  const fences: number[] = [];
  const expired: number[] = [];
  const steps = new EmptyPartitions(node('a'), {
    followersOfEmpty: (_, epoch) => (isEmpty && epoch === 4 ? complete : undefined),
    isAlive: (id) => !dead.includes(id),
    isReceiving: () => isReceiving,
    takesReplicas: () => takesReplicas,
    fenceSelf: (_, epoch) => fences.push(epoch),
    expired: (_, epoch) => expired.push(epoch),
  });
  return { steps, fences, dead, expired };
}

function moved(given = {}, map = marked) {
  const begun = primary(given);
  begun.steps.beginMoves(map, [0], fenceBy);
  return begun;
}

test('an empty partition replaces a follower in the next epoch', () => {
  const { steps } = moved();
  steps.fenced(0, 6);
  expect(steps.next(0)).toEqual(placed('a', ['b', 'd'], { epoch: 6 }));
});

test('the map does not change before the primary has durably promised that epoch', () => {
  const { steps, fences } = moved();
  steps.fenced(0, 5);
  expect(fences).toEqual([6]);
  expect(steps.next(0)).toBeUndefined();
});

test.each([
  ['it has an operation', { isEmpty: false }],
  ['a follower that stays lacks an entry', { complete: ['c'] }],
  ['a follower that stays lacks an entry, and is dead', { complete: ['c'], dead: ['b'] }],
  ['the follower that goes is alive, and lacks an entry', { complete: ['b'] }],
  ['the target has received nothing from this primary yet', { isReceiving: false }],
  ['the target takes no replicas', { takesReplicas: false }],
])('a partition gets a learner if %s', (_, given) => {
  expect(moved(given).fences).toEqual([]);
});

test.each([
  ['its primary is provisional', { provisional: true }],
  ['this node has missed one of its epochs', { epoch: 6 }],
  ['the replica that moves is the primary', { moving: { from: node('a'), to: node('d') } }],
])('a partition gets a learner if %s', (_, more) => {
  expect(moved({}, mapWith({ ...marked.table[0], ...more })).fences).toEqual([]);
});

test('a dead follower is replaced without being asked', () => {
  expect(moved({ complete: ['b'], dead: ['c'] }).fences).toEqual([6]);
});

test('a step is given up when its target fails', () => {
  const { steps, dead } = moved();
  steps.fenced(0, 6);
  dead.push('d');
  steps.review(marked, now);
  expect(steps.has(0)).toBe(false);
});

test('a step is given up when its fence is late', () => {
  const { steps } = moved();
  steps.review(marked, fenceBy);
  expect(steps.has(0)).toBe(false);
  expect(steps.areAllFenced).toBe(true);
});

test('a late fence is reported, so that the timeout can grow', () => {
  const { steps, expired } = moved();
  steps.review(marked, fenceBy);
  expect(expired).toEqual([6]);
});

test('a fenced step waits for the map, however long that takes', () => {
  const { steps } = moved();
  steps.fenced(0, 6);
  steps.review(marked, instant(60_000));
  expect(steps.has(0)).toBe(true);
});

test('a step ends with the epoch in which it began', () => {
  const { steps } = moved();
  steps.review(mapWith(placed('a', ['b', 'c'], { epoch: 6, moving })), now);
  expect(steps.has(0)).toBe(false);
});

test('an empty partition is handed over once its primary is fenced', () => {
  const { steps } = primary();
  steps.beginHandOver(0, calm, node('c'), fenceBy);
  steps.fenced(0, 5);
  expect(steps.next(0)).toEqual(placed('c', ['b', 'a'], { epoch: 5 }));
});

test.each([
  ['it has an operation', { isEmpty: false }, calm],
  ['any follower lacks an entry', { complete: ['c'] }, calm],
  ['a replica is moving', {}, { ...calm, moving }],
])('a handover compares the replicas if %s', (_, given, placement) => {
  expect(primary(given).steps.beginHandOver(0, placement, node('c'), fenceBy)).toBe(false);
});
