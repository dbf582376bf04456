/** A directory that the agents of a release have filled. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, onTestFinished, test } from 'vitest';
import { engramCommand, killNodeOfAgents } from '../../harness/server-process.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

/** Release 0.8.0 has stored a fact twice if its sources differed. */
const releases = [lastRelease, '8b0af0c7'];

test.each(releases)('the sessions of %s open as before, and one correction ends a repeated fact', async (release) => {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'engram-released-agents-')));
  const data = join(home, 'data');
  onTestFinished(async () => {
    await killNodeOfAgents(data);
    rmSync(home, { recursive: true });
  });
  const [released, present] = [engramCommand({ checkout: buildRelease(release) }), engramCommand('build')];
  const env = { PATH: process.env.PATH, HOME: home, TZ: 'UTC' };
  const projects = ['shop', 'clinic'];
  for (const name of projects) execFileSync('git', ['init', '--quiet', name], { cwd: home, env });

  const engram = (program, project, ...args) =>
    execFileSync(process.execPath, [...program, ...args, '--data-dir', data], {
      cwd: join(home, project),
      env,
      input: '',
      encoding: 'utf8',
    });
  async function asAgent(program, project, work) {
    const client = new Client({ name: 'agent', version: '1' });
    const args = [...program, 'mcp', '--data-dir', data];
    await client.connect(new StdioClientTransport({ command: process.execPath, args, cwd: join(home, project), env }));
    const remember = async (content, more = {}) =>
      (await client.callTool({ name: 'remember', arguments: { content, ...more } })).structuredContent.id;
    return work(remember).finally(() => client.close());
  }
  const texts = [
    'The shop deploys on Monday',
    'The shop deploys on Friday',
    'The queue is Beanstalk',
    'The clinic opens at nine',
    'Answer in German',
    'In every project, sign commits',
    'Never force-push',
    'The queue is NATS',
  ];
  const [monday, friday, queue, opens, german, sign, push, nats] = texts;
  /** Which fact each line of each project's session has. */
  const sessions = (program) =>
    projects.map((project) =>
      engram(program, project, 'remind')
        .split('\n')
        .flatMap((line) => texts.filter((text) => line.includes(text))),
    );

  const twice = await asAgent(released, 'shop', async (remember) => {
    await remember(friday, { supersedes: await remember(monday) });
    await remember(german, { tags: ['personal'] });
    await remember(queue, { source: 'setup.cfg' });
    return remember(queue);
  });
  await asAgent(released, 'clinic', async (remember) => [await remember(opens), await remember(sign)]);
  engram(released, 'shop', 'store', push, '--tag', 'pinned');
  const before = sessions(released);
  expect(before.map((lines) => lines.toSorted())).toEqual([
    [friday, queue, german, sign, push].sort(),
    [opens, german, sign, push].sort(),
  ]);
  await killNodeOfAgents(data);

  await asAgent(present, 'shop', async (remember) => {
    expect(sessions(present)).toEqual(before);
    await remember(nats, { supersedes: twice });
  });
  expect(sessions(present).map((lines) => lines.toSorted())).toEqual([
    [friday, nats, german, sign, push].sort(),
    before[1].toSorted(),
  ]);
});
