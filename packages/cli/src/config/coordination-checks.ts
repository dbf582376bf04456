/** Rules of `[cluster.coordination]`, and of the etcd that it names. */
import { needsWhen, type Check } from './check.js';
import { etcdPasswordInTheClear } from './discovery-checks.js';
import type { Config } from './schema.js';
import { readable } from './tls-checks.js';

const coordination = (key: string): string => `cluster.coordination.${key}`;

export const coordinationChecks: readonly Check[] = [
  needsWhen(
    coordination('endpoints'),
    isUsed,
    ({ cluster }) => cluster.coordination.endpoints,
    'cluster.coordinator is "etcd"',
    ['cluster.enabled', 'cluster.coordinator'],
    'choose the coordinator "builtin"',
  ),
  {
    key: coordination('endpoints'),
    complaint: ({ cluster }) =>
      cluster.coordination.endpoints.length > 16 ? { reason: 'names more than 16 members' } : undefined,
  },
  {
    key: coordination('endpoints'),
    needs: ['cluster.enabled', 'cluster.coordinator'],
    complaint: ({ cluster }) =>
      cluster.coordinator === 'builtin' && cluster.coordination.endpoints.length > 0
        ? {
            as: 'warn',
            reason: 'is not used, because cluster.coordinator is "builtin"',
            suggestion: 'Set cluster.coordinator = "etcd", or leave it out.',
          }
        : undefined,
  },
  {
    key: coordination('prefix'),
    complaint: ({ cluster }) =>
      cluster.coordination.prefix?.endsWith('/') === false
        ? {
            reason: 'must end with a slash, or the keys of another cluster could begin with it as well',
            suggestion: `Use "${cluster.coordination.prefix}/".`,
          }
        : undefined,
  },
  pair('username', 'password', 'leave out both'),
  pair('password', 'username', 'leave out both'),
  pair('cert_file', 'key_file', 'leave out both'),
  pair('key_file', 'cert_file', 'leave out both'),
  ...(['ca_file', 'cert_file', 'key_file'] as const).map((key) =>
    readable(coordination(key), ({ cluster }) => cluster.coordination[key]),
  ),
  {
    key: coordination('password'),
    needs: [coordination('password_file'), coordination('endpoints')],
    complaint: ({ cluster }) => etcdPasswordInTheClear(cluster.coordination),
  },
];

function isUsed({ cluster }: Config): boolean {
  return cluster.enabled && cluster.coordinator === 'etcd';
}

type Paired = 'username' | 'password' | 'cert_file' | 'key_file';

/** One key is useless without the other. */
function pair(key: Paired, with_: Paired, otherwise: string): Check {
  return needsWhen(
    coordination(key),
    ({ cluster }) => cluster.coordination[with_] !== undefined,
    ({ cluster }) => cluster.coordination[key],
    `${coordination(with_)} is set`,
    [coordination(with_), coordination('password_file')],
    otherwise,
  );
}
