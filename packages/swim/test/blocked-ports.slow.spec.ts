/** Real sockets with a key, in a network namespace whose routing rules act as the firewall. */
import { execFile, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';

const namespace = ['--map-root-user', '--net', 'sh', '-ec'];
/** The rule for local addresses moves behind those of the firewall. */
const network = `PATH=$PATH:/usr/sbin:/sbin
ip link set lo up
ip rule add pref 100 lookup local
ip rule del pref 0
ip rule add pref 20 ipproto tcp dport 9 prohibit`;
const needsNamespace = {
  skip: spawnSync('unshare', [...namespace, network], { timeout: 60_000 }).status !== 0,
  meta: { skipReason: 'no network namespace with routing rules for ports can be created' },
};

async function run(scenario) {
  const hooks = `--import=${new URL('../../../tools/workspace/typescript.mjs', import.meta.url).href}`;
  const node = [process.execPath, hooks, fileURLToPath(new URL('blocked-ports.ts', import.meta.url)), scenario];
  const { stdout } = await promisify(execFile)('unshare', [...namespace, `${network}\nexec "$@"`, 'sh', ...node]);
  return JSON.parse(stdout);
}

describe.concurrent('behind a firewall', needsNamespace, () => {
  test('a member whose TCP port is closed answers and hears, and the warning names that port', async () => {
    expect(await run('closed-port')).toEqual({
      answer: 'c answers a',
      broadcast: 'from a',
      warning: expect.stringMatching(/^ENGRAM_PORT_BLOCKED [ab] cannot reach TCP port 7003 of c /),
    });
  });

  test('two members with closed ports exchange large requests through a third', async () => {
    expect(await run('two-closed-ports')).toEqual({ intact: 40 });
  });

  test('a member without a route is left out, and answers again once it is taken back', async () => {
    expect(await run('no-tcp')).toEqual({ without: ['a'], answer: 'c answers a' });
  });

  test('the warning of blocked UDP names the port', async () => {
    const { warning } = await run('no-udp');
    expect(warning).toMatch(/^ENGRAM_PORT_BLOCKED [abc] cannot reach UDP port 700\d of /);
  });
});
