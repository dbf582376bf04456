import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { selfSigned } from '../../test/certificate.js';
import { pod, podList } from '../../test/kubernetes-fixtures.js';
import { forever, ScriptedServer, sendJson } from '../../test/scripted-server.js';
import { kubernetesSource, type KubernetesSourceOptions } from './kubernetes-source.js';

// This test does not use Kubernetes: a scripted server sends the documented answers.

const token = 'eyJhbGciOi.s3rvice-acc0unt.t0ken';
let account = '';
const certificate = selfSigned();

beforeAll(() => {
  account = mkdtempSync(join(tmpdir(), 'engram-account-'));
  writeFileSync(join(account, 'token'), `${token}\n`);
  writeFileSync(join(account, 'namespace'), 'memory');
  writeFileSync(join(account, 'ca.crt'), certificate?.cert ?? '');
});
afterAll(() => {
  rmSync(account, { recursive: true, force: true });
  certificate?.[Symbol.dispose]();
});
afterEach(() => vi.unstubAllEnvs());

const sourceAt = (url: string, more: Partial<KubernetesSourceOptions> = {}) =>
  kubernetesSource({ labelSelector: 'app=engram', apiServer: url, serviceAccountDirectory: account, ...more });

describe('inside a pod', () => {
  test.skipIf(certificate === undefined)(
    'the address comes from the environment, and the server needs a certificate of the cluster',
    { meta: { skipReason: 'openssl is not installed' } },
    async () => {
      await using server = await ScriptedServer.start(
        (_, response) => sendJson(response, podList([pod('a', { ip: '10.0.0.1' })])),
        certificate,
      );
      vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
      vi.stubEnv('KUBERNETES_SERVICE_PORT', String(server.port));
      const source = kubernetesSource({ labelSelector: 'app=engram', serviceAccountDirectory: account });
      expect((await source.lookUp(forever)).endpoints).toEqual(['10.0.0.1:7946']);
    },
  );

  test.skipIf(certificate === undefined)(
    'the token is not sent to a server with a certificate of another authority',
    { meta: { skipReason: 'openssl is not installed' } },
    async () => {
      using other = selfSigned();
      await using server = await ScriptedServer.start((_, response) => sendJson(response, podList([])), other);
      await expect(sourceAt(`https://${server.address}`).lookUp(forever)).rejects.toMatchObject({
        code: 'discovery_failed',
        hint: expect.stringContaining('certificate authority'),
      });
      expect(server.asked).toEqual([]);
    },
  );
});

describe('with a kubeconfig', () => {
  const kubeconfig = (server: string): string => {
    const file = join(account, 'kubeconfig');
    writeFileSync(
      file,
      [
        ...['apiVersion: v1', 'kind: Config', 'current-context: here'],
        `clusters: [{name: c, cluster: {server: "${server}", certificate-authority-data: ${Buffer.from(certificate?.cert ?? '').toString('base64')}}}]`,
        'contexts: [{name: here, context: {cluster: c, user: u, namespace: from-context}}]',
        `users: [{name: u, user: {token: ${token}}}]`,
      ].join('\n'),
    );
    return file;
  };

  test.skipIf(certificate === undefined)(
    'server, authority, user and namespace are those of its current context',
    { meta: { skipReason: 'openssl is not installed' } },
    async () => {
      await using server = await ScriptedServer.start(
        (_, response) => sendJson(response, podList([pod('a', { ip: '10.0.0.1' })])),
        certificate,
      );
      const source = kubernetesSource({
        labelSelector: 'app=engram',
        kubeconfig: kubeconfig(`https://${server.address}`),
      });
      expect((await source.lookUp(forever)).endpoints).toEqual(['10.0.0.1:7946']);
      expect(server.asked[0]?.path).toBe('/api/v1/namespaces/from-context/pods');
      expect(server.asked[0]?.headers.authorization).toBe(`Bearer ${token}`);
    },
  );
});
