import { operationsAlone, type MemoryOperations } from '@engram/engine/internal/node';
import { parseMemoryId, parseSpaceId, type SpaceId } from '@engram/kernel';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bareNode, type BareNode } from '../../test/http-node.js';
import type { AuditLog } from './audit-log.js';
import { Client } from './client.js';
import { GuardedOperations, type Audit } from './guarded-operations.js';
import { roleNames, type Role } from '@engram/contract/roles';
import { namesSpace } from './space-pattern.js';

const [mine, theirs] = [parseSpaceId('mine'), parseSpaceId('theirs')];
const id = parseMemoryId('tea');
let node: BareNode;
let operations: MemoryOperations;

beforeAll(async () => {
  node = await bareNode();
  operations = operationsAlone(node.engine)({
    header: () => undefined,
    remainingMs: () => Infinity,
    requestId: 'request',
  });
  for (const space of [mine, theirs]) await node.engine.store({ space, id, content: `tea of ${space}`, tags: [] });
});
afterAll(() => node.close());

const as = (role: Role | Role[], through = operations, audit?: Audit) =>
  new GuardedOperations(new Client({ id: 'key', name: 'test', roles: [role].flat(), spaces: [mine] }), through, audit);
const codeOf = async (call: () => unknown): Promise<string | undefined> => {
  try {
    return void (await call());
  } catch (error) {
    return (error as { code: string }).code;
  }
};

const [readers, writers] = [
  ['reader', 'writer', 'admin'],
  ['writer', 'admin'],
];
const combinations = roleNames.reduce<Role[][]>((all, role) => all.flatMap((some) => [some, [...some, role]]), [[]]);
const calls: [name: string, allowed: string[], call: (of: MemoryOperations, space: SpaceId) => unknown][] = [
  ['get', readers, (of, space) => of.get(space, id)],
  ['list', readers, (of, space) => of.list(space, { limit: 1 })],
  ['recall', readers, (of, space) => of.recall({ spaces: [mine, space], cue: { text: 'tea' }, limit: 9 })],
  ['patterns', readers, (of, space) => of.patterns(space, 1)],
  ['space', [...readers, 'operator'], (of, space) => of.space(space)],
  ['store', writers, (of, space) => of.store({ space, content: 'more', tags: [] })],
  ['forget', writers, (of, space) => of.forget(space, parseMemoryId('none'))],
  ['forgetMatching', writers, (of, space) => of.erasure.forgetMatching(space, { tag: 'none' })],
  ['deleteSpace', ['admin'], (of, space) => of.erasure.deleteSpace(space, { dryRun: true })],
  ['setSpacePolicy', ['admin'], (of, space) => of.setSpacePolicy(space, {})],
  ['decideConflict', ['admin'], (of, space) => of.decideConflict(space, id, { strategy: 'undo' })],
];

describe.each(calls)('%s', (name, allowed, call) => {
  test('needs one of its roles and the space, whatever other roles the key has', async () => {
    for (const roles of combinations)
      for (const space of [mine, theirs]) {
        const code = await codeOf(() => call(as(roles), space));
        const isInReach = space === mine || (name === 'space' && roles.includes('operator'));
        expect(code !== 'forbidden' && code !== 'space_not_found', `${roles.join()} in ${space}`).toBe(
          isInReach && roles.some((role) => allowed.includes(role)),
        );
      }
  });

  test(`is for the roles ${allowed.join(', ')}`, async () => {
    for (const role of roleNames)
      expect([role, (await codeOf(() => call(as(role), mine))) === 'forbidden']).toEqual([
        role,
        !allowed.includes(role),
      ]);
  });

  test('is refused for a space that the key does not name', async () => {
    expect(await codeOf(() => call(as('admin'), theirs))).toBe(
      allowed.includes('reader') ? 'space_not_found' : 'forbidden',
    );
  });
});

test('requests about all spaces need a role too', async () => {
  expect(await codeOf(() => as('operator').recall({ spaces: '*', cue: { text: 'tea' }, limit: 9 }))).toBe('forbidden');
  expect(await codeOf(() => as('operator').listConflicts({ limit: 1 }))).toBe('forbidden');
  expect(await codeOf(() => as('monitor').listSpaces())).toBe('forbidden');
  expect(await codeOf(() => as('reader').storeBatch([{ space: mine, content: 'more', tags: [] }]))).toBe('forbidden');
});

test('a recall and a list of all spaces leave out those of others', async () => {
  const { memories } = await as('reader').recall({ spaces: '*', cue: { text: 'tea' }, limit: 9 });
  expect(memories.map(({ memory }) => memory.content)).toEqual(['tea of mine']);
  expect((await as('reader').listSpaces()).spaces.map(({ space }) => space)).toEqual([mine]);
  expect((await as('operator').listSpaces()).spaces.map(({ space }) => space)).toContain(theirs);
});

test('a list of conflicts leaves out those of others', async () => {
  const conflicts = [
    { memory: { space: theirs }, others: [] },
    { others: [{ space: theirs }] },
    { others: [{ space: mine }] },
  ];
  const through = { listConflicts: () => ({ conflicts, missingNodes: [] }) } as unknown as MemoryOperations;
  for (const roles of [['reader'], [...roleNames]] satisfies Role[][])
    expect((await as(roles, through).listConflicts({ limit: 9 })).conflicts).toEqual([conflicts[2]]);
});

test('the conflicts of others do not count towards the limit', async () => {
  const spaces = [...Array(1_000).fill(theirs), mine];
  const listConflicts = ({ limit, within = () => true }) => ({
    conflicts: spaces
      .filter(within)
      .slice(0, limit)
      .map((space) => ({ others: [{ space }] })),
  });
  expect((await as('reader', { listConflicts } as never).listConflicts({ limit: 9 })).conflicts).toHaveLength(1);
});

test('a batch stores only into the spaces of the key, wherever the others stand', async () => {
  const results = await as('writer').storeBatch(
    [theirs, mine, theirs, mine].map((space) => ({ space, content: 'more', tags: [] })),
  );
  expect(results.map(({ outcome }) => outcome === 'stored')).toEqual([false, true, false, true]);
  expect(node.engine.space(theirs).memories).toBe(1);
});

test('an operator who also reads and writes does so only in the spaces of the key', async () => {
  const guarded = as([...roleNames]);
  const { memories } = await guarded.recall({ spaces: '*', cue: { text: 'tea' }, limit: 9 });
  expect(memories.map(({ memory }) => memory.content)).toEqual(['tea of mine']);
  await guarded.storeBatch([theirs, mine, theirs].map((space) => ({ space, content: 'more', tags: [] })));
  expect(node.engine.space(theirs).memories).toBe(1);
});

test('nothing is erased or managed unless the audit log has recorded it', async () => {
  const log = { record: () => Promise.reject(new Error('cannot record')) } as unknown as AuditLog;
  const guarded = as('admin', operations, { log, requestId: 'request' });
  await expect(guarded.erasure.deleteSpace(mine)).rejects.toThrow('cannot record');
  await expect(guarded.erasure.forgetMatching(mine, { tag: 'none', confirm: true })).rejects.toThrow('cannot record');
  await expect(guarded.setSpacePolicy(mine, { ack: 'local' })).rejects.toThrow('cannot record');
  await expect(guarded.decideConflict(mine, id, { strategy: 'undo' })).rejects.toThrow('cannot record');
  expect(node.engine.space(mine).policy).toEqual({});
});

test('a pattern names one space, or those that begin with its prefix', () => {
  const spaces = ['team', 'team-', 'team-a', 'teams', 'my-team-a', 'tea'];
  expect(spaces.filter((space) => namesSpace(['team'], space))).toEqual(['team']);
  expect(spaces.filter((space) => namesSpace(['other', 'team-*'], space))).toEqual(['team-', 'team-a']);
  expect(spaces.filter((space) => namesSpace([], space))).toEqual([]);
});
