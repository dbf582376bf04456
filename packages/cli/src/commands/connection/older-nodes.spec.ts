/** Commands before a server that responds like a node of another release. */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

async function nodeWith(responses: Record<string, unknown>) {
  const asked: string[] = [];
  const server = createServer((request, response) => {
    const path = request.url!.split('?')[0]!;
    asked.push(`${request.method} ${path}`);
    const found = responses[path];
    if (found === 'dropped') return void request.socket.destroy();
    response.writeHead(found === undefined ? 404 : 200);
    response.end(JSON.stringify(found ?? { error: { code: 'route_not_found', message: 'there is nothing here' } }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { asked, engram: (line: string) => run([...line.split(' '), '--url', url]) };
}

const root = (version: string) => ({ '/': { name: 'engram', version } });
const noSpaces = { '/api/v1/spaces': { spaces: [], partial: false, missing: [] } };

test.each(['status', 'export', 'cluster health', 'store tea', 'forget a', 'upgrade finalize'])(
  '`%s` refuses a node of 0.8.0 before it asks anything else, and names the way out',
  async (command) => {
    const { asked, engram } = await nodeWith(root('0.8.0'));
    const { code, out, err } = await engram(command);
    expect([code, out, asked]).toEqual([1, '', ['GET /']]);
    expect(err).toMatch(/runs 0\.8\.0.*before 0\.9\.0[^]*own release/);
  },
);

test.each([{}, { '/': 'dropped' }])('an older node whose root is %j is recognized by its status', async (responses) => {
  const { engram } = await nodeWith({ ...responses, '/api/v1/system/status': { version: '0.1.0' }, ...noSpaces });
  expect(await engram('export')).toMatchObject({ code: 1, out: '', err: expect.stringContaining('runs 0.1.0') });
});

test.each([root('0.9.0'), root('0.11.0'), { '/': 'the page of a proxy' }, { '/': 'dropped' }, {}])(
  'a command goes ahead if the root is %j',
  async (responses) => {
    const { asked, engram } = await nodeWith({ ...responses, ...noSpaces, '/api/v1/cluster/conflicts': { total: 0 } });
    expect(await engram('export')).toMatchObject({ code: 0 });
    expect(asked.filter((request) => request === 'GET /')).toHaveLength(1);
  },
);

test('`upgrade check` asks an older node too', async () => {
  const nodes = ['one', 'two'].map((id) => ({ id, version: '0.8.0' }));
  const { engram } = await nodeWith({ ...root('0.8.0'), '/api/v1/cluster/health': { nodes } });
  const { code, out } = await engram('upgrade check --to 0.10.0 --json');
  expect([code, JSON.parse(out).ready]).toEqual([3, false]);
  expect(out).toContain('only 0.9.0 rolls to this release');
});
