/** Kubernetes' own API server and controllers, with etcd and CoreDNS. The ports are fixed, so it needs a network namespace. */
import type { ChildProcess } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { isOk, until, type Programs } from './programs.js';

const proxy = 'http://127.0.0.1:8001';
export const core = '/api/v1/namespaces/default';

export async function startControlPlane(
  programs: Programs,
  nameserver: string,
  { dnsCacheSeconds }: { readonly dnsCacheSeconds?: number } = {},
): Promise<{ readonly coreDns: ChildProcess }> {
  const { home } = programs;
  const write = (name: string, text: string | Buffer): void => writeFileSync(join(home, name), text, { mode: 0o600 });
  const start = (line: string): ChildProcess => programs.start(line.split(' ')[0]!, line.split(/\s+/));
  const [token, certificate] = [randomUUID(), join(home, 'apiserver.crt')];
  const [own, services] = nameserver.includes(':') ? ['::1', 'fd00:96::/112'] : ['127.0.0.1', '10.96.0.0/24'];
  mkdirSync(join(home, '.kube'));
  write(
    '.kube/config',
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [
        {
          name: 'test',
          cluster: {
            server: 'https://127.0.0.1:6443',
            'tls-server-name': 'kubernetes',
            'certificate-authority': certificate,
          },
        },
      ],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    }),
  );
  write('tokens', `${token},admin,admin,system:masters\n`);
  write(
    'accounts.key',
    generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'sec1', format: 'pem' }),
  );
  write(
    'Corefile',
    `cluster.local {
      kubernetes {
        kubeconfig .kube/config test
        ${dnsCacheSeconds ? `ttl ${dnsCacheSeconds}` : ''}
      }
      ${dnsCacheSeconds ? `cache ${dnsCacheSeconds}` : ''}
    }
    . {
      template ANY ANY {
        rcode NXDOMAIN
      }
    }`,
  );
  write(
    'resolv.conf',
    `nameserver ${nameserver}\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n`,
  );
  await programs.run('mount', '--bind', 'resolv.conf', '/etc/resolv.conf');

  start('etcd --data-dir=etcd --unsafe-no-fsync');
  start(`kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=${own}
    --endpoint-reconciler-type=none --service-cluster-ip-range=${services} --cert-dir=. --token-auth-file=tokens
    --authorization-mode=RBAC --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
    --service-account-issuer=https://127.0.0.1:6443 --watch-cache=false`);
  await until('the certificate of the API server', () => existsSync(certificate), 120);
  start('kubectl proxy');
  await until('the API server', () => isOk(`${proxy}/readyz`), 120);
  start(`kube-controller-manager --kubeconfig=.kube/config --leader-elect=false --secure-port=0 --flex-volume-plugin-dir=plugins
    --controllers=deployment,replicaset,statefulset,job,cronjob,disruption,endpointslice,serviceaccount`);
  const coreDns = start('coredns');
  await until('the controllers', () => isOk(`${proxy}${core}/serviceaccounts/default`), 120);
  return { coreDns };
}

/** Resolves with undefined if the object does not exist, or has been replaced. */
export async function api<Answer>(method: string, path: string, body?: object): Promise<Answer | undefined> {
  const response = await fetch(proxy + path, {
    method,
    headers: { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' },
    ...(body && { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  if (response.status === 404 || response.status === 409) return undefined;
  if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
  return JSON.parse(text) as Answer;
}

/** Reports the objects at a path, and then each change. */
export function watch<Item>(path: string, listener: (item: Item, isDeleted: boolean) => void): void {
  get(`${proxy}${path}?watch&timeoutSeconds=86400`, async (input) => {
    for await (const line of createInterface({ input })) {
      const { type, object } = JSON.parse(line) as { type: string; object: Item };
      if (type === 'ERROR') throw new Error(`the watch of ${path} has failed: ${line}`);
      listener(object, type === 'DELETED');
    }
    throw new Error(`the watch of ${path} has ended`);
  });
}

interface EndpointSlice {
  readonly metadata: { readonly name: string; readonly labels: Record<string, string> };
  readonly endpoints: readonly { addresses: string[]; conditions: { ready: boolean } }[] | null;
}

/** The addresses to which kube-proxy would send the calls of a Service. */
export function endpointsOf(service: string): () => string[] {
  const slices = new Map<string, string[]>();
  watch<EndpointSlice>(
    '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices',
    ({ metadata, endpoints }, isDeleted) => {
      if (metadata.labels['kubernetes.io/service-name'] !== service) return;
      const ready = (endpoints ?? []).filter(({ conditions }) => conditions.ready && !isDeleted);
      slices.set(
        metadata.name,
        ready.flatMap(({ addresses }) => addresses),
      );
    },
  );
  return () => [...slices.values()].flat();
}
