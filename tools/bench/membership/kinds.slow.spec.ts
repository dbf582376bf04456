import { swimPresets } from '@engram/swim';
import { expect, test } from 'vitest';
import { engramKind, readEngram, readSerf, serfKind } from './kinds.js';

test.each([
  ['    2026/03/01 12:46:26 [INFO] serf: EventMemberJoin: n1 127.0.0.1', { member: 'n1', state: 'alive' }],
  ['    2026/03/01 12:46:32 [INFO] serf: EventMemberFailed: n1 127.0.0.1', { member: 'n1', state: 'gone' }],
  ['    2026/03/01 12:46:32 [INFO] serf: EventMemberLeave: n1 127.0.0.1', { member: 'n1', state: 'gone' }],
  ['    2026/03/01 12:46:27 [INFO] agent: Received event: member-failed', undefined],
  ['    2026/03/01 12:46:32 [INFO] memberlist: Suspect n1 has failed, no acks received', undefined],
])('the line %j of Serf is parsed as %o', (line, sighting) => {
  expect(readSerf(line)).toEqual(sighting);
});

test.each([
  ['change joined n1', { member: 'n1', state: 'alive' }],
  ['change restarted n1', { member: 'n1', state: 'alive' }],
  ['change dead n1', { member: 'n1', state: 'gone' }],
  ['change suspect n1', undefined],
  ['metrics {}', undefined],
])('the line %j of engram is parsed as %o', (line, sighting) => {
  expect(readEngram(line)).toEqual(sighting);
});

test('the first node has no node to join, and only an encrypted one has a key', () => {
  const first = { name: 'n0', port: 1, sparePort: 2 };
  const next = { ...first, name: 'n1', seed: 1, key: 'a2V5' };
  expect(
    serfKind('lan', ['serf'])
      .command(first)
      .filter((word) => /^-(join|encrypt)/.test(word)),
  ).toEqual([]);
  expect(
    serfKind('lan', ['serf'])
      .command(next)
      .filter((word) => /^-(join|encrypt)/.test(word)),
  ).toEqual(['-join=127.0.0.1:1', '-encrypt=a2V5']);
  expect(JSON.parse(engramKind('fast', 'node.mjs').command(next).at(-1)!)).toEqual({
    name: 'n1',
    port: 1,
    seed: 1,
    key: 'a2V5',
    protocol: swimPresets.fast,
  });
});

test.each([
  ['    2026/03/01 12:46:32 [WARN] memberlist: Refuting a suspect message (from: n2)', true],
  ['    2026/03/01 12:46:32 [WARN] memberlist: Refuting a dead message (from: n2)', true],
  ['    2026/03/01 12:46:32 [INFO] memberlist: Suspect n1 has failed, no acks received', false],
])('whether the line %j of Serf is a refutation: %s', (line, isRefutation) => {
  expect(serfKind('lan', ['serf']).isRefutation(line)).toBe(isRefutation);
});
