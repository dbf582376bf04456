import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { resolveConfig } from './load.js';
import type { ConfigError } from './problems.js';
import type { Config } from './schema.js';
import { tlsChecks } from './tls-checks.js';

let directory: string;
let file: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-tls-checks-'));
  writeFileSync((file = join(directory, 'n1.crt')), '');
});
afterAll(() => rmSync(directory, { recursive: true }));

function problemsWith(env: Record<string, string>): string[] {
  try {
    resolveConfig({ env, flags: {} });
    return [];
  } catch (error) {
    return (error as ConfigError).problems.map(({ key, reason }) => `${key} ${reason}`);
  }
}

test('files that do not exist are named before anything is started', () => {
  expect(
    problemsWith({ ENGRAM_SERVER_TLS_CERT_FILE: file, ENGRAM_SERVER_TLS_KEY_FILE: join(directory, 'none') }),
  ).toEqual(['server.tls.key_file names a file that does not exist']);
});

test('a certificate needs its key, and nodes need an authority to check each other with', () => {
  expect(problemsWith({ ENGRAM_SERVER_TLS_CERT_FILE: file })).toEqual([
    'server.tls.key_file is needed, because server.tls.cert_file is set',
  ]);
  const cluster = { ENGRAM_CLUSTER_ENABLED: 'true' };
  expect(problemsWith({ ...cluster, ENGRAM_CLUSTER_TLS_CERT_FILE: file, ENGRAM_CLUSTER_TLS_KEY_FILE: file })).toEqual([
    'cluster.tls.ca_file is needed, because the certificates of other nodes are checked with it',
  ]);
  expect(problemsWith({ ...cluster, ENGRAM_CLUSTER_TLS_CA_FILE: file })).toEqual([
    'cluster.tls.cert_file is needed, because nodes authenticate with it, and server.tls names none',
  ]);
  const server = { ENGRAM_SERVER_TLS_CERT_FILE: file, ENGRAM_SERVER_TLS_KEY_FILE: file };
  expect(problemsWith({ ...cluster, ...server, ENGRAM_CLUSTER_TLS_CA_FILE: file })).toEqual([]);
});

/** A node that other machines can reach and that authenticates its callers. */
function outcomeOf(settings: Record<string, string>): string[] {
  const { config } = resolveConfig({
    flags: {},
    env: {
      ENGRAM_SERVER_HTTP_BIND: '10.0.0.5:7432',
      ENGRAM_SERVER_GRPC_BIND: '10.0.0.5:50051',
      ENGRAM_CLUSTER_ENABLED: 'true',
      ENGRAM_CLUSTER_SWIM_KEYS: Buffer.alloc(32).toString('base64'),
      ENGRAM_SERVER_ALLOW_UNAUTHENTICATED: 'true',
      ...settings,
    },
  });
  const allow_unauthenticated = settings['ENGRAM_SERVER_ALLOW_UNAUTHENTICATED'] === 'true';
  const authenticating = { ...config, server: { ...config.server, auth_mode: 'keys', allow_unauthenticated } };
  return tlsChecks.flatMap(({ key, complaint }) => {
    const found = complaint(authenticating as unknown as Config);
    return found === undefined ? [] : [`${found.as ?? 'refuse'} ${key} ${found.reason.split(':')[0]}`];
  });
}

test('beyond loopback a node without TLS is refused, unless each exception is confirmed', () => {
  expect(outcomeOf({})).toEqual([
    'refuse server.http_bind would listen for other machines without TLS',
    'refuse server.grpc_bind would listen for other machines without TLS',
    'refuse server.grpc_bind would accept other nodes without TLS',
  ]);
  expect(outcomeOf({ ENGRAM_SERVER_ALLOW_PLAIN_HTTP: 'true' })).toEqual([
    'warn server.http_bind listens for other machines without TLS',
    'warn server.grpc_bind listens for other machines without TLS',
    'refuse server.grpc_bind would accept other nodes without TLS',
  ]);
  expect(
    outcomeOf({
      ENGRAM_CLUSTER_ALLOW_PLAIN_NODES: 'true',
      ENGRAM_SERVER_TLS_CERT_FILE: file,
      ENGRAM_SERVER_TLS_KEY_FILE: file,
    }),
  ).toEqual(['warn server.grpc_bind accepts other nodes without TLS']);
  expect(
    outcomeOf({
      ENGRAM_CLUSTER_TLS_CA_FILE: file,
      ENGRAM_SERVER_TLS_CERT_FILE: file,
      ENGRAM_SERVER_TLS_KEY_FILE: file,
    }),
  ).toEqual([]);
});

test('a waiver of keys that is left beside keys waives TLS only with a warning', () => {
  expect(outcomeOf({ ENGRAM_CLUSTER_ALLOW_KEYLESS: 'true' })).toContain(
    'warn server.grpc_bind accepts other nodes without TLS',
  );
  expect(outcomeOf({ ENGRAM_SERVER_ALLOW_UNAUTHENTICATED: 'true' })).toEqual([
    'warn server.http_bind listens for other machines without TLS',
    'warn server.grpc_bind listens for other machines without TLS',
    'warn server.grpc_bind accepts other nodes without TLS',
  ]);
});
