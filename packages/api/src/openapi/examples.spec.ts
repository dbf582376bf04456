import { expect, onTestFinished, test } from 'vitest';
import { httpNode } from '../../test/http-node.js';

/** Each request that `/docs` offers with an example, and with nothing left to fill in. */
function prefilledIn(document) {
  const requests = [];
  for (const [path, methods] of Object.entries(document.paths))
    for (const [method, { operationId, parameters = [], requestBody }] of Object.entries(methods)) {
      const given = parameters.filter(({ example }) => example !== undefined);
      if (parameters.some((each) => each.required && !given.includes(each))) continue;
      if (operationId.endsWith('Alias') || (given.length === 0 && requestBody === undefined)) continue;
      const url = path.replace(/\{(.*?)\}/g, (_, field) => given.find(({ name }) => name === field).example);
      const query = Object.fromEntries(given.filter((each) => each.in === 'query').map((q) => [q.name, q.example]));
      if (requestBody === undefined) requests.push({ operationId, method, url, query });
      for (const [type, { example }] of Object.entries(requestBody?.content ?? {})) {
        expect(example, operationId).toBeDefined();
        const payload = typeof example === 'string' ? example : JSON.stringify(example);
        const accept = operationId === 'mcp' ? 'application/json, text/event-stream' : '*/*';
        requests.push({ operationId, method, url, query, payload, headers: { 'content-type': type, accept } });
      }
    }
  return requests;
}

test('each example succeeds on a new node and again, unless that lacks a cluster, keys or backups @slow', async () => {
  const node = await httpNode();
  onTestFinished(() => node.close());
  const requests = prefilledIn((await node.server.inject('/openapi.json')).json());
  const refused = {};
  // The first round stores last, so that the reads meet an empty node.
  const stores = (request) => Number(request.operationId.startsWith('store'));
  for (const { operationId, ...request } of [...requests.toSorted((a, b) => stores(a) - stores(b)), ...requests]) {
    const answer = await node.server.inject(request);
    if (answer.statusCode >= 300) refused[operationId] = answer.json().error.code;
    else expect(answer.body, operationId).not.toMatch(/"outcome":"refused"|"error":\{"code"/);
  }
  expect(refused).toEqual({
    setReplicationConfig: 'runs_alone',
    forceMinorityMode: 'runs_alone',
    createKey: 'precondition_failed',
    createBackup: 'precondition_failed',
    restore: 'precondition_failed',
    // Only a whole server can purge. The test in a browser has one.
    purge: 'precondition_failed',
  });
  const { url, query } = requests.find(({ operationId }) => operationId === 'recallByQuery');
  expect((await node.server.inject({ url, query })).body).toContain('Ada moved to Lisbon');
});
