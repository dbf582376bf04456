import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { mapOf, node, rosterNode, voter } from '../../test/maps.js';
import { planCommand } from './admin-commands.js';
import { withNodeRegistered } from './controller.js';
import { NodeDirectory } from './node-directory.js';

const at = (ms) => plusMs(instant(0), ms);

test.each([
  ['is given up at once if its last message came before the command', 500, false],
  ['gets time to return if it has replicated since the command', 50, true],
])('a decommissioned node that fails %s', (_, silentForMs, mayReturn) => {
  const directory = new NodeDirectory({ id: node('a'), storageId: 'a-disk' }, () => false, at(0));
  directory.updateMembers([{ id: 'b', alive: true }], at(0));
  directory.updateMap(mapOf(['a', 'b'], []));
  directory.updateMap(mapOf([], [], { roster: [rosterNode('a'), rosterNode('b', { state: 'decommissioning' })] }));
  for (const ms of [1_000, 1_100]) directory.watchLeavers(() => silentForMs, at(ms));

  directory.updateMembers([{ id: 'b', alive: false }], at(2_000));
  directory.watch(at(2_000));

  expect([2_000, 12_000].map((ms) => directory.mayReturn('b', 10_000, at(ms)))).toEqual([mayReturn, false]);
});

const next = (map, content) => ({ ...map, ...content, version: map.version + 1 });
const founded = mapOf([...'abc'], []);
const { state: _, ...joiner } = rosterNode('d');
const joined = next(founded, withNodeRegistered(founded, joiner));
const ordered = next(joined, planCommand(joined, { kind: 'decommission', node: 'd', force: false }).content);
const confirmed = next(ordered, withNodeRegistered(ordered, joiner));
const unmarked = next(joined, { roster: confirmed.roster });

test.each([
  ['dead since the command', 'has seen every map', [joined, ordered], false],
  ['dead since the command', 'has missed its join', [founded, next(ordered)], false],
  ['dead since the command', 'has restarted', [next(ordered)], false],
  ['dead since a command of 0.7.0', 'has seen every map', [joined, unmarked], false],
  ['alive after the command', 'has seen every map', [joined, ordered, confirmed], true],
  ['alive after the command', 'has missed the command', [joined, confirmed], true],
  ['alive after the command', 'has missed its join', [founded, confirmed], true],
  ['alive after the command', 'has restarted', [confirmed], true],
])('whether a failed leaver that was %s may return, for a node that %s', (_leaver, _judge, maps, mayReturn) => {
  const directory = new NodeDirectory({ id: node('a'), storageId: 'a-disk' }, () => false, at(0));
  directory.updateMembers([{ id: 'd', alive: false }], at(0));
  for (const map of maps) directory.updateMap(map);
  directory.watch(at(0));

  expect([1_000, 10_000].map((ms) => directory.mayReturn('d', 10_000, at(ms)))).toEqual([mayReturn, false]);
});

test('whether a node runs is unknown until membership has heard of it', () => {
  const directory = new NodeDirectory({ id: node('a'), storageId: 'a-disk' }, () => false, at(0));
  directory.updateMembers(
    [
      { id: 'b', alive: true },
      { id: 'c', alive: true, suspect: true },
      { id: 'd', alive: false },
    ],
    at(0),
  );
  expect(['b', 'c', 'd', 'e'].map((id) => directory.isRunning(id))).toEqual([true, false, false, undefined]);
});

test.each([
  [0, 3, false],
  [1, 3, false],
  [2, 3, true],
  [2, 4, true],
  [2, 5, false],
])('the voters are gone once the rest is no majority: %i failed of %i', (failed, count, areGone) => {
  const names = ['b', 'c', 'd', 'e', 'f'].slice(0, count);
  const directory = new NodeDirectory({ id: node('a'), storageId: 'a-disk' }, () => false, at(0));
  directory.updateMap(mapOf(['a', ...names], [], { voters: names.map((name) => voter(name)) }));
  directory.updateMembers(
    names.map((id, index) => ({ id, alive: index >= failed })),
    at(0),
  );
  expect(directory.areVotersGone(at(0))).toBe(areGone);
});
