/** What `/docs` fills in, sent to whole servers. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { quickFetch } from '@engram/api/test/quick-tier';
import { resolveConfig } from '@engram/cli/config';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../src/server.js';
import { localAccess } from './access-fixtures.js';

/** Each request that `/docs` offers with an example, and with nothing left to fill in. */
function prefilledIn(document) {
  const requests = [];
  const requiredBy = ({ $ref = '' }) => document.components.schemas[$ref.split('/').at(-1)]?.required ?? [];
  for (const [path, methods] of Object.entries(document.paths))
    for (const [method, { operationId, description, parameters = [], requestBody }] of Object.entries(methods)) {
      const given = parameters.filter(({ example }) => example !== undefined);
      if (parameters.some((each) => each.required && !given.includes(each))) continue;
      if (operationId.endsWith('Alias') || (given.length === 0 && requestBody === undefined)) continue;
      const filled = path.replace(/\{(.*?)\}/g, (_, field) => given.find(({ name }) => name === field).example);
      const query = new URLSearchParams(given.filter((each) => each.in === 'query').map((q) => [q.name, q.example]));
      const request = { operationId, description, method: method.toUpperCase(), path: `${filled}?${query}` };
      if (requestBody === undefined) requests.push(request);
      for (const [type, { schema, example }] of Object.entries(requestBody?.content ?? {})) {
        expect(example, operationId).toBeDefined();
        if (JSON.stringify(example) === '{}' && requiredBy(schema).length > 0) continue;
        const body = typeof example === 'string' ? example : JSON.stringify(example);
        const accept = operationId === 'mcp' ? 'application/json, text/event-stream' : '*/*';
        requests.push({ ...request, body, headers: { 'content-type': type, accept } });
      }
    }
  return requests;
}

/** Sends each example twice to a new node. Returns the descriptions of those that it refuses. */
async function refusedBy(environmentIn) {
  const directory = mkdtempSync(join(tmpdir(), 'engram-examples-'));
  const env = { ENGRAM_NODE_DATA_DIR: join(directory, 'data'), ...environmentIn(directory) };
  const flags = { httpPort: '0', grpcPort: '0', swimPort: '0' };
  const server = await startServer(resolveConfig({ env, flags }), pino({ level: 'silent' }));
  onTestFinished(async () => {
    await server.close('the test is done');
    rmSync(directory, { recursive: true, force: true });
  });
  const key = env.ENGRAM_SERVER_AUTH_MODE && { authorization: `Bearer ${localAccess(server).key}` };
  const send = ({ path, method = 'GET', body, headers }) =>
    quickFetch(`http://${server.httpAddress}${path}`, { method, body, headers: { ...key, ...headers } });
  const read = async (path) => (await send({ path })).text();
  await expect.poll(async () => (await send({ path: '/readyz' })).status, { timeout: 60_000 }).toBe(200);

  const requests = prefilledIn(JSON.parse(await read('/openapi.json')));
  // It would begin the restore of a backup that does not exist, and so keep out a real one.
  expect(requests.map(({ operationId }) => operationId)).not.toContain('restore');
  // The first round stores last, so that the reads meet an empty node.
  const stores = (request) => Number(request.operationId.startsWith('store'));
  const refused = {};
  for (const { operationId, description, ...request } of [
    ...requests.toSorted((a, b) => stores(a) - stores(b)),
    ...requests,
  ]) {
    const answer = await send(request);
    const text = await answer.text();
    if (answer.status >= 300) refused[operationId] = description + text;
    else expect(text, operationId).not.toMatch(/"outcome":"refused"|"error":\{"code"/);
    // A node makes one backup at a time.
    if (operationId === 'createBackup' && answer.status < 300) {
      const status = `/api/v1/cluster/backup/snapshot/${JSON.parse(text).snapshot_id}/status`;
      await expect.poll(() => read(status), { timeout: 60_000 }).toContain('"status":"complete"');
    }
  }
  const search = requests.find(({ operationId }) => operationId === 'recallByQuery');
  expect(await read(search.path)).toContain('Ada moved to Lisbon');
  return refused;
}

test('each example succeeds on a new node and again, or says what it needs', async () => {
  expect(await refusedBy(() => ({}))).toEqual({
    setReplicationConfig: expect.stringMatching(/^Needs a cluster\./),
    forceMinorityMode: expect.stringMatching(/^Needs a cluster\./),
    createKey: expect.stringMatching(/^Needs `server.auth_mode`/),
    createBackup: expect.stringMatching(/^Needs `backup.directory`/),
  });
});

test('each example succeeds on a node that has a cluster, keys and backups', async () => {
  const refused = await refusedBy((directory) => ({
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: '1',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '4',
    ENGRAM_SERVER_AUTH_MODE: 'keys',
    ENGRAM_BACKUP_DIRECTORY: join(directory, 'backups'),
  }));
  expect(refused).toEqual({});
});
