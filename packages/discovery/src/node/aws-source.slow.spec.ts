import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { describeInstances, instance } from '../../test/aws-fixtures.js';
import { forever, ScriptedServer } from '../../test/scripted-server.js';
import { awsSource, type AwsSourceOptions } from './aws-source.js';

// This test does not use AWS: a scripted server sends the documented answers to the real SDK.

const secrets = ['s3cret/access+key', 's3ssion-t0ken'] as const;

beforeEach(() => {
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'AKIDEXAMPLE');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', secrets[0]);
  vi.stubEnv('AWS_SESSION_TOKEN', secrets[1]);
  for (const name of ['AWS_REGION', 'AWS_DEFAULT_REGION', 'AWS_PROFILE']) vi.stubEnv(name, undefined);
  for (const name of ['AWS_CONFIG_FILE', 'AWS_SHARED_CREDENTIALS_FILE']) vi.stubEnv(name, '/nonexistent');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
});
afterEach(() => vi.unstubAllEnvs());

const sourceAt = (endpoint: string, more: Partial<AwsSourceOptions> = {}) =>
  awsSource({ tagKey: 'EngramCluster', tagValue: 'production', region: 'eu-west-1', endpoint, ...more });

describe('a look-up', () => {
  test('reads at most ten pages and 1,024 endpoints, and reports this in notes', async () => {
    const page = (at: number) =>
      describeInstances(
        Array.from({ length: 1_000 }, (_, i) => instance({ privateIp: `10.${at}.${i >> 8}.${i & 255}` })),
        `page-${at}`,
      );
    await using server = await ScriptedServer.start((_, response, count) => void response.end(page(count)));
    const answer = await sourceAt(server.url, { timeoutMs: 60_000 }).lookUp(forever);
    expect(answer.endpoints).toHaveLength(1_024);
    expect(answer.notes).toEqual([
      'more than 10 pages of instances, of which the first 10 were read',
      '8976 endpoints left out, beyond the limit of 1024',
    ]);
    expect(server.asked).toHaveLength(10);
  });
});
