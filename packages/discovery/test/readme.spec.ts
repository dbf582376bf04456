import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { has, startDnsmasq } from './dns-servers.js';

const root = fileURLToPath(new URL('..', import.meta.url));
const readme = readFileSync(join(root, 'README.md'), 'utf8');
/** A directory inside the package, so that imports resolve to its dependencies. Git and the linter ignore it. */
const scratch = join(root, 'out-tsc', 'readme-spec');

beforeAll(() => void mkdirSync(scratch, { recursive: true }));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** The examples in the README, then those that it links to. */
const blocks = [
  ...[...readme.matchAll(/```ts\n([\s\S]*?)```/g)].map(([, code = '']) => code),
  ...[...readme.matchAll(/\]\((\S*docs\/examples\/\S+\.ts)\)/g)].map(([, link = '']) =>
    readFileSync(join(root, link), 'utf8'),
  ),
];

function blockWith(text: string): string {
  const found = blocks.filter((code) => code.includes(text)).at(-1);
  if (found === undefined) throw new Error(`no example shows ${text}`);
  return found;
}

async function outputOf(name: string, code: string): Promise<string> {
  writeFileSync(join(scratch, `${name}.ts`), code);
  // Hide the credentials and the instance of the machine, so that the result does not depend on where the test runs.
  const env = { PATH: process.env['PATH'], HOME: scratch, AWS_EC2_METADATA_DISABLED: 'true' };
  const child = spawn(process.execPath, [...process.execArgv, join(scratch, `${name}.ts`)], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env,
  });
  let output = '';
  child.stdout.on('data', (text: Buffer) => (output += text.toString()));
  const [code_] = (await once(child, 'close')) as [number];
  expect([name, code_]).toEqual([name, 0]);
  return output;
}

test('the first example prints the output shown below it, and exits', async () => {
  expect(await outputOf('first', blocks[0] ?? '')).toBe(/```text\n([\s\S]*?)```/.exec(readme)?.[1]);
});

test('the example for static seeds finds this machine', async () => {
  expect(await outputOf('static', blockWith('localhost:7946'))).toContain("'127.0.0.1:7946'");
});

test.skipIf(!has('dnsmasq', '--version'))(
  'the example for DNS finds the records of a server',
  { meta: { skipReason: 'dnsmasq is not installed' } },
  async () => {
    const server = await startDnsmasq([
      'srv-host=_engram._tcp.test,node1.test,7947',
      'host-record=node1.test,10.0.0.1',
    ]);
    try {
      expect(await outputOf('dns', blockWith('dnsSource').replace('127.0.0.1:5300', server.address))).toContain(
        "endpoints: [ '10.0.0.1:7947' ]",
      );
    } finally {
      await server.stop();
    }
  },
);

test('the example for multicast registers the node', async () => {
  expect(await outputOf('multicast', blockWith('multicastSource'))).toContain(
    "{ registered: [ 'multicast' ], failures: [] }",
  );
});

test('the example of a custom source reports that source', async () => {
  expect(await outputOf('own', blockWith('inventory'))).toContain("'10.0.0.8:7946': [ 'inventory' ]");
});

describe('the examples for registries exit normally without a registry, and report which one was not found', () => {
  test.each([
    ['consul', 'consulSource', '127.0.0.1:8500'],
    ['etcd', 'etcdSource', '127.0.0.1:2379'],
    ['kubernetes', 'kubernetesSource', '127.0.0.1:6443'],
    ['aws', 'awsSource', undefined],
  ])('%s', async (source, call, address) => {
    const code = blockWith(call);
    // Nothing listens on port 1 of loopback, even on a machine that runs such a registry.
    const output = await outputOf(source, address === undefined ? code : code.replace(address, '127.0.0.1:1'));
    expect(output).toContain('complete: false');
    expect(output).toContain(`source: '${source}'`);
  });
});
