import { Agent } from 'node:http';
import { expect, test, vi } from 'vitest';
import { pod, podList } from '../../test/kubernetes-fixtures.js';
import { forever, ScriptedServer, sendJson } from '../../test/scripted-server.js';
import { kubeconfigAccess } from './kubernetes-access.js';
import { kubernetesSource } from './kubernetes-source.js';

const server = 'https://cluster.test';

/** Stands in for the client library, which takes a second to load. The slow tests of the source use the real one. */
const library =
  (options: object, methods: object = {}) =>
  async () => ({
    KubeConfig: class {
      #isLoaded = false;
      constructor() {
        Object.assign(this, methods);
      }
      loadFromFile = (file: string) => (this.#isLoaded = file.endsWith('config'));
      getCurrentContext = () => 'here';
      getCurrentCluster = () => (this.#isLoaded ? { server } : null);
      getContextObject = (name: string) => (name === 'here' ? { namespace: 'memory' } : null);
      applyToHTTPSOptions = async (target: object) => Object.assign(target, options);
    },
  });

test.each([
  [{ headers: { Authorization: 'Bearer t0ken' } }, { headers: { authorization: 'Bearer t0ken' }, secrets: ['t0ken'] }],
  [{ auth: 'a:b' }, { headers: { authorization: 'Basic YTpi' }, secrets: ['YTpi'] }],
  [{ ca: 'ca', rejectUnauthorized: false, agent: false }, { tls: { ca: 'ca', rejectUnauthorized: false } }],
])('a kubeconfig with %j gives its credentials, and names the secret ones', async (options, expected) => {
  expect(await kubeconfigAccess('k8s', 'config', library(options))).toStrictEqual({
    server,
    namespace: 'memory',
    headers: {},
    tls: {},
    secrets: [],
    ...expected,
  });
});

test.each([
  [{ code: 'ENOENT' }, 'there is no such file'],
  [{ code: 'EACCES' }, 'it may not be read'],
  [{ message: 'no user' }, 'no user'],
  [{ message: 'bad YAML\ntoken: t0ken' }, 'it is not a valid kubeconfig'],
  [undefined, 'its current context names no cluster'],
])('an unusable kubeconfig is named, but not quoted: %j', async (error, reason) => {
  const loadFromFile = (): void => {
    if (error) throw Object.assign(new Error(), error);
  };
  await expect(kubeconfigAccess('k8s', 'config', library({}, { loadFromFile }))).rejects.toMatchObject({
    code: 'discovery_failed',
    message: `k8s: the kubeconfig config cannot be used: ${reason}`,
    details: { source: 'k8s', file: 'config' },
  });
});

test('a source asks the server of its kubeconfig through its agent, by default in the namespace default', async () => {
  await using api = await ScriptedServer.start((_, response) =>
    sendJson(response, podList([pod('a', { ip: '10.0.0.1' })])),
  );
  const agent = new Agent();
  const connect = vi.spyOn(agent, 'createConnection');
  const load = library({ agent }, { getCurrentCluster: () => ({ server: api.url }), getCurrentContext: () => 'other' });
  const source = kubernetesSource({ labelSelector: 'a=b', kubeconfig: 'config', load });
  expect(await source.lookUp(forever)).toEqual({ endpoints: ['10.0.0.1:7946'] });
  expect([api.asked[0]!.path, connect.mock.calls.length]).toEqual(['/api/v1/namespaces/default/pods', 1]);
});
