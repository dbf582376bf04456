import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { closedPort } from './scripted-server.js';

const env = { PATH: process.env['PATH'] };

/** Why tests with a real Consul are skipped; undefined if they run. */
export const consulMissing =
  spawnSync('consul', ['version'], { env }).status === 0 ? undefined : 'consul is not installed (conda-forge has it)';

/** Starts a real Consul on loopback, which keeps its data in memory and ends with the test. `more` are lines of HCL. */
export async function startConsul(
  more: readonly string[] = [],
  token = '',
): Promise<{ readonly address: string; hang(): void }> {
  const [http, server, serf] = [await closedPort(), await closedPort(), await closedPort()];
  const settings = [
    `ports { http = ${http}, server = ${server}, serf_lan = ${serf}, serf_wan = -1, dns = -1, grpc = -1 }`,
    'disable_update_check = true',
    ...more,
  ].flatMap((setting) => ['-hcl', setting]);
  const child = spawn('consul', ['agent', '-dev', '-bind', '127.0.0.1', '-node', 'test', ...settings], {
    env,
    stdio: 'ignore',
  });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  const address = `127.0.0.1:${http}`;
  const headers = { 'x-consul-token': token };
  await expect
    .poll(async () => (await fetch(`http://${address}/v1/catalog/nodes`, { headers })).json())
    .toHaveLength(1);
  return { address, hang: () => void child.kill('SIGSTOP') };
}
