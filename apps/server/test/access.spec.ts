/** Who may do what, on real servers: every route and every call of gRPC, with every kind of key. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngramClient } from '@engram/client';
import type { Caller, MemoryOperations } from '@engram/engine/internal/node';
import { ManualClock, type EngramError } from '@engram/kernel';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { createMemoryClient, MemoryDefinition, type MemoryClient } from '@engram/rpc';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { startServer, type RunningServer } from '../src/server.js';
import { Access, apiKeyOf, forNodes, outdatedAfterMs, storedKey, type ApiKey, type AuditLog } from '@engram/api/access';
import { roleNames, roles, type Role } from '@engram/contract/roles';
import { permissionOf } from '@engram/api/http';
import { hashOfSecret, newSecretKey } from '@engram/api/access/secret-key';
import { running, localAccess, type Answer, ask, create } from './access-fixtures.js';
import { someOf } from '../../../tools/testing/test-tier.js';
import { quickFetch } from '@engram/api/test/quick-tier';

vi.setConfig({ expect: { poll: { timeout: 60_000, interval: 100 } } });

const directory = mkdtempSync(join(tmpdir(), 'engram-access-'));
afterAll(async () => {
  await Promise.all(running.map((server) => server.close('the tests are done')));
  rmSync(directory, { recursive: true, force: true });
});

async function start(name: string, env: Record<string, string> = {}): Promise<RunningServer> {
  const loaded = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: join(directory, name), ENGRAM_NODE_ID: name, ENGRAM_SERVER_AUTH_MODE: 'keys', ...env },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(loaded, pino({ level: 'silent' }));
  running.push(server);
  return server;
}

let sharedNode: Promise<RunningServer> | undefined;
/** For tests that bring their own keys and spaces. */
const shared = (): Promise<RunningServer> => (sharedNode ??= start('shared'));

test('of concurrent calls of a client, only the one outside the spaces of its key is refused @slow', async () => {
  const server = await shared();
  const { key } = await create(server, 'writer', ['crew']);
  const memory = new EngramClient({ url: `http://${server.httpAddress}`, key, fetch: quickFetch });
  const store = (space: string): Promise<string> =>
    memory.remember('a note', { space }).then(
      () => 'stored',
      ({ code, message, hint }: EngramError) => `${code}: ${message} ${hint}`,
    );
  const alone = await store('other');
  expect(alone).toMatch(/^forbidden: /);
  expect(await Promise.all(['crew', 'other', 'crew'].map(store))).toEqual(['stored', alone, 'stored']);
});

test('an agent uses only the spaces of its key', async () => {
  const server = await shared();
  const agentWith = async (key: string): Promise<Client> => {
    const client = new Client({ name: 'agent', version: '1' });
    const requestInit = { headers: { authorization: `Bearer ${key}` } };
    await client.connect(
      new StreamableHTTPClientTransport(new URL(`http://${server.httpAddress}/mcp`), { requestInit }),
    );
    return client;
  };
  const call = (client: Client, name: string, given: Record<string, unknown>) =>
    client.callTool({ name, arguments: given });
  const writer = await agentWith((await create(server, 'writer', ['team'])).key);
  expect((await call(writer, 'remember', { content: 'for the team', space: 'team' })).isError).toBeFalsy();
  for (const given of [{}, { space: 'other' }]) {
    const refused = await call(writer, 'remember', { content: 'elsewhere', ...given });
    expect(refused).toMatchObject({ isError: true, content: [{ text: expect.stringMatching(/^forbidden: /) }] });
  }
  const reader = await agentWith((await create(server, 'reader', ['team'])).key);
  expect(await call(reader, 'recall', { query: 'team', space: 'team' })).toMatchObject({
    structuredContent: { memories: [{ content: 'for the team', written_by: 'writer' }] },
  });
  expect((await call(reader, 'forget', { id: 'any', space: 'team' })).isError).toBe(true);
  await expect(agentWith('')).rejects.toThrow(/401|unauthenticated/i);
  await Promise.all([writer.close(), reader.close()]);
});

describe('a node that runs alone', () => {
  let alone: RunningServer;
  /** A key with each role. */
  const keys = new Map<Role, string>();
  const invalid: Record<string, string | undefined> = { none: undefined, malformed: 'engram_abc', foreign: '' };

  beforeAll(async () => {
    const data = join(directory, 'alone');
    const expired = newSecretKey();
    // Written as an earlier run of the node would have left it.
    const stored = storedKey({
      id: expired.id,
      name: 'old',
      roles: ['admin', 'operator'],
      spaces: ['*'],
      createdAtMs: 0,
      expiresAtMs: 1_000,
      secrets: [{ sha256: hashOfSecret(expired.secret) }],
    });
    mkdirSync(data);
    writeFileSync(join(data, 'keys.json'), JSON.stringify({ [expired.id]: stored }));
    alone = await start('alone');
    for (const role of roleNames) {
      const isOfSpaces = ['reader', 'writer', 'admin'].includes(role);
      keys.set(role, (await create(alone, role, isOfSpaces ? ['team-*', 'default'] : undefined)).key);
    }
    const revoked = await create(alone, 'operator');
    expect((await ask(alone, localAccess(alone).key, 'DELETE', `/api/v1/keys/${revoked.id}`)).status).toBe(200);
    Object.assign(invalid, { expired: expired.text, revoked: revoked.key, foreign: newSecretKey().text });
  });

  /** In the quick tier, the kinds of invalid keys take turns. */
  function invalidFor(turn: number) {
    const kinds = Object.entries(invalid);
    return someOf(kinds.map((_, next) => kinds[(turn + next) % kinds.length]!));
  }

  interface Route {
    readonly method: string;
    readonly path: string;
    readonly operationId: string;
  }
  async function routes(): Promise<readonly Route[]> {
    const { paths } = JSON.parse((await ask(alone, undefined, 'GET', '/openapi.json')).text) as {
      paths: Record<string, Record<string, { operationId: string }>>;
    };
    return Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, { operationId }]) => ({
        method: method.toUpperCase(),
        path: path.replaceAll(/\{\w+\}/g, 'team-unknown'),
        operationId,
      })),
    );
  }

  test('every route refuses requests without a valid key, except those that say nothing @slow', async () => {
    const open: string[] = [];
    for (const [at, { method, path, operationId }] of (await routes()).entries())
      for (const [kind, key] of invalidFor(at)) {
        if (permissionOf(operationId) === 'nothing') {
          open.push(path);
          expect((await ask(alone, key, method, path)).status, `${method} ${path} with ${kind}`).toBe(200);
          continue;
        }
        // authorize.spec.ts asks the aliases too.
        if (process.env['TEST_TIER'] === 'quick' && operationId.endsWith('Alias')) continue;
        const { status, body, headers } = await ask(alone, key, method, path);
        expect([status, body.error?.code], `${method} ${path} with ${kind}`).toEqual([401, 'unauthenticated']);
        expect(headers.get('www-authenticate')).toBe('Bearer realm="engram"');
      }
    expect([...new Set(open)].sort()).toEqual(['/', '/api/v1/openapi.json', '/livez', '/openapi.json', '/readyz']);
  });

  test('every route refuses the roles that do not allow it, and no others @slow', async () => {
    for (const { method, path, operationId } of await routes()) {
      const permission = permissionOf(operationId)!;
      if (permission === 'nothing' || operationId.startsWith('shutdown')) continue;
      for (const role of roleNames) {
        const isAllowed = (roles[role] as readonly string[]).includes(permission);
        const { status, body } = await ask(alone, keys.get(role), method, path);
        const isRefused = status === 403 && body.error?.code === 'forbidden';
        // Most requests fail, because they have no body. What counts is why.
        expect([isRefused, status === 401], `${method} ${path} as ${role}`).toEqual([!isAllowed, false]);
      }
    }
  });

  test('every call of gRPC refuses invalid keys, and the roles that do not allow it', async () => {
    const space = { memorySpace: 'team-a' };
    const spaced = { ...space, id: 'unknown' };
    const calls: Record<Exclude<keyof typeof MemoryDefinition.methods, 'storeStream'>, [string, object]> = {
      store: ['write', { draft: { memorySpace: 'team-a', content: 'tea' } }],
      recall: ['read', { cue: { text: 'tea' }, spaces: ['team-a'] }],
      get: ['read', spaced],
      forget: ['write', spaced],
      forgetMatching: ['write', { ...space, tag: 'unknown', confirm: true }],
      deleteSpace: ['manage', { memorySpace: 'team-unknown' }],
      list: ['read', space],
      listSpaces: ['describe', {}],
      getSpace: ['describe', space],
      listPatterns: ['read', space],
      setSpacePolicy: ['manage', { memorySpace: 'team-a', policy: {} }],
      listConflicts: ['read', {}],
      decideConflict: ['manage', { ...spaced, strategy: 1 }],
    };
    const clients = new Map(
      [...Object.values(invalid), ...keys.values()].map((key) => [
        key,
        createMemoryClient({ address: alone.grpcAddress, ...(key !== undefined && { key }) }),
      ]),
    );
    onTestFinished(() => clients.forEach((client) => client.close()));
    const codeOf = (key: string | undefined, call: (client: MemoryClient) => Promise<unknown>) =>
      call(clients.get(key)!).then(
        () => 'done',
        (error: EngramError) => error.code,
      );
    const stream = async (client: MemoryClient): Promise<void> => {
      const batches = [{ drafts: [{ memorySpace: 'team-a', content: 'milk' }] }];
      for await (const answer of client.storeStream(batches)) expect(answer.results).toHaveLength(1);
    };
    const all = [
      ...Object.entries(calls).map(([name, [permission, request]]) => {
        const call = (client: MemoryClient) =>
          (client as unknown as Record<string, (request: object) => Promise<unknown>>)[name]!(request);
        return { name, permission, call };
      }),
      { name: 'storeStream', permission: 'write', call: stream },
    ];
    expect(all.map(({ name }) => name).sort()).toEqual(Object.keys(MemoryDefinition.methods).sort());
    for (const [at, { name, permission, call }] of all.entries()) {
      for (const [kind, key] of invalidFor(at))
        expect(await codeOf(key, call), `${name} with ${kind}`).toBe('unauthenticated');
      for (const role of roleNames) {
        const isAllowed = (roles[role] as readonly string[]).includes(permission);
        expect((await codeOf(keys.get(role), call)) === 'forbidden', `${name} as ${role}`).toBe(!isAllowed);
      }
    }
  });

  test('a stream without a valid key, or without the right to write, is refused before it sends anything', async () => {
    for (const key of [undefined, keys.get('reader')]) {
      const client = createMemoryClient({ address: alone.grpcAddress, ...(key !== undefined && { key }) });
      const silent = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => undefined) }) };
      const refused = client.storeStream(silent)[Symbol.asyncIterator]().next();
      await expect(refused).rejects.toMatchObject({ code: key === undefined ? 'unauthenticated' : 'forbidden' });
      client.close();
    }
  });

  test('a space that the key does not name looks like one that does not exist', async () => {
    const local = localAccess(alone).key;
    await ask(alone, local, 'POST', '/api/v1/memory', { content: 'secret tea', memory_space: 'other' });
    await ask(alone, local, 'POST', '/api/v1/memory', { id: 'm1', content: 'open tea', memory_space: 'team-a' });
    const reader = keys.get('reader');
    for (const path of [
      '/api/v1/memory?space=',
      '/api/v1/memory/m1?space=',
      '/api/v1/spaces/',
      '/api/v1/recall?q=tea&space=',
    ]) {
      const [hidden, unknown] = await Promise.all([
        ask(alone, reader, 'GET', `${path}other`),
        ask(alone, reader, 'GET', `${path}team-unknown`),
      ]);
      const told = ({ status, body }: Answer) => [status, body.error?.code];
      expect([path, ...told(hidden)]).toEqual([path, ...told(unknown)]);
      expect(hidden.status).toBe(404);
    }
    const everywhere = await ask(alone, reader, 'POST', '/api/v1/recall', { cue: { text: 'tea' }, spaces: '*' });
    expect(everywhere.status, everywhere.text).toBe(200);
    expect(everywhere.text).toContain('open tea');
    expect(everywhere.text).not.toContain('secret');
    expect((await ask(alone, reader, 'GET', '/api/v1/spaces')).text).not.toContain('other');
  });

  test('a batch stores the memories that the key allows, and refuses each of the others', async () => {
    const batch = ['team-a', 'other', 'team-b', 'other'].map((space, at) => ({
      content: `item ${at}`,
      memory_space: space,
    }));
    const send = () =>
      ask(alone, keys.get('writer'), 'POST', '/api/v1/memory/batch', batch, { 'idempotency-key': 'once' });
    const first = await send();
    const outcomes = ({ body }: Answer) =>
      (body as unknown as { outcome: string; error?: { code: string } }[]).map(
        ({ outcome, error }) => error?.code ?? outcome,
      );
    expect(outcomes(first)).toEqual(['stored', 'forbidden', 'stored', 'forbidden']);
    // The keys of the items did not move when some were refused.
    expect(outcomes(await send())).toEqual(['already_stored', 'forbidden', 'already_stored', 'forbidden']);
  });

  test('a rotated key has two valid secrets for a while, and one when the overlap is zero', async () => {
    const local = localAccess(alone).key;
    const { id, key: first } = await create(alone, 'monitor');
    const rotate = async (overlap: string) =>
      (await ask(alone, local, 'POST', `/api/v1/keys/${id}/rotate`, { overlap })).body.key;
    const statuses = (...all: readonly string[]) =>
      Promise.all(all.map(async (key) => (await ask(alone, key, 'GET', '/health')).status));
    const second = await rotate('1h');
    expect(await statuses(first, second)).toEqual([200, 200]);
    const third = await rotate('0s');
    expect(await statuses(first, second, third)).toEqual([401, 401, 200]);
  });

  test('only the user of the node can read the files with keys, and they contain no secret of a client', ({ skip }) => {
    skip(process.platform === 'win32', 'Windows has no file modes');
    for (const name of ['keys.json', 'local-access.json'])
      expect((statSync(join(alone.dataDirectory, name)).mode & 0o777).toString(8)).toBe('600');
    const stored = readFileSync(join(alone.dataDirectory, 'keys.json'), 'utf8');
    for (const key of keys.values()) expect(stored).not.toContain(key.split('_')[2]);
  });

  test('a node whose keys cannot be read does not start; without them it starts, and stops when it is asked to @slow', async () => {
    mkdirSync(join(directory, 'broken'));
    writeFileSync(join(directory, 'broken', 'keys.json'), '{"abc": 1}');
    await expect(start('broken')).rejects.toMatchObject({ code: 'store_damaged' });
    rmSync(join(directory, 'broken', 'keys.json'));
    const mended = await start('broken');
    expect((await ask(mended, localAccess(mended).key, 'POST', '/api/v1/shutdown')).status).toBe(202);
    await mended.closed;
  });
});

test('where keys are optional, requests without one are answered, but cannot create keys', async () => {
  const open = await start('optional', { ENGRAM_SERVER_AUTH_MODE: 'optional' });
  expect((await ask(open, undefined, 'POST', '/api/v1/memory', { content: 'tea' })).status).toBe(201);
  expect((await ask(open, newSecretKey().text, 'GET', '/api/v1/memory')).status).toBe(401);
  const request = { name: 'me', roles: ['operator'] };
  expect((await ask(open, undefined, 'POST', '/api/v1/keys', request)).status).toBe(403);
  expect((await ask(open, localAccess(open).key, 'POST', '/api/v1/keys', request)).status).toBe(201);
  expect((await ask(open, undefined, 'GET', '/health')).body.warnings).toContainEqual(
    expect.stringContaining('without a key are accepted'),
  );
});

test('what is administered, and who is refused, is recorded before it happens', async () => {
  const node = await start('audited');
  const local = localAccess(node).key;
  const admin = await create(node, 'admin', ['team-*']);
  await ask(node, admin.key, 'PUT', '/api/v1/spaces/team-a', { partition_policy: 'available' });
  await ask(node, admin.key, 'POST', '/api/v1/cluster/rebalance');
  await ask(node, undefined, 'GET', '/api/v1/recall?q=secret');
  const { entries, problem } = JSON.parse((await ask(node, local, 'GET', '/api/v1/audit')).text) as {
    entries: { name?: string; what: string; space?: string; result: string }[];
    problem?: string;
  };
  expect(problem).toBeUndefined();
  expect(entries.map(({ name, what, space, result }) => [name, what, space, result].join(' ')).slice(0, 6)).toEqual([
    'local createKey  begun',
    'local createKey  done',
    'admin setSpacePolicy team-a begun',
    'admin setSpacePolicy team-a done',
    'admin rebalance  forbidden',
    ' authenticate  missing',
  ]);
  expect(JSON.stringify(entries)).not.toMatch(/secret/);
});

test('a key erases only in its spaces, and the audit log has what was erased but no filter', async () => {
  const node = await shared();
  const local = localAccess(node).key;
  const { key } = await create(node, 'admin', ['team-*']);
  const forget = { tag: 'secret', confirm: true };
  const statuses = [];
  for (const space of ['team-a', 'other']) {
    await ask(node, local, 'POST', '/api/v1/memory', { content: 'tea', memory_space: space });
    statuses.push((await ask(node, key, 'POST', `/api/v1/spaces/${space}/forget`, forget)).status);
    statuses.push((await ask(node, key, 'DELETE', `/api/v1/spaces/${space}`)).status);
  }
  expect(statuses).toEqual([200, 200, 403, 403]);
  const { text } = await ask(node, local, 'GET', '/api/v1/audit');
  const { entries } = JSON.parse(text) as { entries: { what: string; space?: string; result: string }[] };
  expect(entries.filter(({ space }) => space === 'team-a').map(({ what, result }) => `${what} ${result}`)).toEqual([
    'forgetMatching begun',
    'forgetMatching done',
    'deleteSpace begun',
    'deleteSpace done',
  ]);
  expect(text).not.toContain('secret');
});

test('an operator lists keys, accepts the audit log, and reads the configuration and the metrics', async () => {
  const node = await shared();
  const { id, key } = await create(node, 'operator');
  const beforeMs = performance.now();
  expect((await ask(node, key, 'GET', '/api/v1/keys')).body.keys).toContainEqual({
    id,
    name: 'operator',
    roles: ['operator'],
    spaces: [],
    created_at: expect.any(String),
    state: 'valid',
  });
  expect(node.idleMs()).toBeLessThanOrEqual(performance.now() - beforeMs);
  const accept = async (headers = {}) =>
    (await ask(node, key, 'POST', '/api/v1/audit/accept', undefined, headers)).status;
  expect([await accept(), await accept({ origin: 'https://other.example' })]).toEqual([204, 400]);
  expect((await ask(node, key, 'GET', '/api/v1/cluster/config')).text).toContain('ENGRAM_SERVER_AUTH_MODE');
  // A disk that answers late is left out.
  let text = '';
  await expect
    .poll(async () => (text = (await ask(node, key, 'GET', '/metrics')).text))
    .toMatch(/^engram_disk_\w+ [1-9]/m);
  for (const line of [/^engram_ram_limit_bytes\S+ [1-9]/m, /^engram_warning\S+ 0$/m]) expect(text).toMatch(line);
});

test('a node that cannot record changes nothing, and still serves', async () => {
  const node = await start('unrecorded');
  rmSync(join(node.dataDirectory, 'audit'), { recursive: true });
  writeFileSync(join(node.dataDirectory, 'audit'), 'not a directory');
  const { key } = localAccess(node);
  const refused = await ask(node, key, 'POST', '/api/v1/keys', { name: 'x', roles: ['monitor'] });
  expect([refused.status, refused.body.error?.code]).toEqual([507, 'disk_full']);
  expect((await ask(node, key, 'POST', '/api/v1/memory', { content: 'tea' })).status).toBe(201);
});

test('a stored key with a role of a newer version allows only what this version knows', () => {
  const stored = { n: 'new', r: ['reader', 'archivist'], s: ['*'], c: 1, h: [['abc']] };
  expect(apiKeyOf('k1', stored).roles).toEqual(['reader']);
});

test('requests from a node that answers everybody are refused where keys are needed', () => {
  const operations = {} as MemoryOperations;
  const from = (headers: Record<string, string>): Caller => ({
    header: (name) => headers[name],
    remainingMs: () => Infinity,
    requestId: 'r1',
  });
  const strict = forNodes(() => operations, { isOptional: false } as Access);
  expect(() => strict(from({ 'x-engram-forwarded-by': 'n9' }))).toThrow(/n9 accepts requests without a key/);
  expect(strict(from({ 'x-engram-client': 'node' }))).toBe(operations);
  expect(forNodes(() => operations)(from({}))).toBe(operations);
});

test('a node that is cut off for long still shows those who watch it how it is, and refuses the rest', () => {
  const [watcher, reader] = [newSecretKey(), newSecretKey()];
  const keyOf = ({ id, secret }: typeof watcher, role: Role): ApiKey => ({
    id,
    name: role,
    roles: [role],
    spaces: ['*'],
    createdAtMs: 0,
    secrets: [{ sha256: hashOfSecret(secret) }],
  });
  const known = new Map([watcher, reader].map((key, at) => [key.id, keyOf(key, at === 0 ? 'operator' : 'reader')]));
  const clock = new ManualClock();
  const access = new Access({
    store: { keys: () => known, change: async () => undefined },
    localKey: keyOf(newSecretKey(), 'admin'),
    isOptional: false,
    isCurrent: () => clock.now() === 0,
    wallClockMs: () => 0,
    clock,
    audit: { refused: () => undefined } as unknown as AuditLog,
  });
  const rolesOf = ({ text }: typeof watcher) => access.clientOf(`Bearer ${text}`).roles;
  expect([rolesOf(watcher), rolesOf(reader)]).toEqual([['operator'], ['reader']]);
  clock.advance(outdatedAfterMs + 1);
  expect(rolesOf(watcher)).toEqual(['monitor']);
  expect(() => rolesOf(reader)).toThrow(expect.objectContaining({ code: 'unavailable' }));
  access.close();
});
