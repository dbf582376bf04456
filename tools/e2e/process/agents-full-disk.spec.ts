/** Agents and their hooks on a real disk that is full, with the home and its caches on it. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, onTestFinished, test } from 'vitest';
import { engramCommand, killNodeOfAgents } from '../harness/server-process.js';
import { missingSmallDisk, SmallDisk } from '../harness/small-disk.js';

test('on a full disk, new agents and hooks recall and forget, or learn what to do', async ({ skip }) => {
  skip(missingSmallDisk !== undefined, missingSmallDisk);
  const disk = new SmallDisk(64);
  const data = join(disk.directory, 'data');
  const place = { cwd: disk.directory, env: { HOME: disk.directory } };
  const clients: Client[] = [];
  const endSession = async () => {
    await Promise.all(clients.splice(0).map((client) => client.close()));
    await killNodeOfAgents(data);
  };
  onTestFinished(async () => {
    await endSession();
    disk.remove();
  });
  const argsOf = (...argv: string[]) => [...engramCommand('build'), ...argv, '--data-dir', data];
  const hook = (input: object, ...argv: string[]) =>
    spawnSync(process.execPath, argsOf(...argv), { ...place, input: JSON.stringify(input), encoding: 'utf8' });
  const agent = async (env = {}) => {
    const client = new Client({ name: 'agent', version: '1' });
    clients.push(client);
    const command = { ...place, env: { ...place.env, ...env }, command: process.execPath, args: argsOf('mcp') };
    await client.connect(new StdioClientTransport({ ...command, stderr: 'ignore' }));
    return async (name: string, given: object) =>
      JSON.stringify(await client.callTool({ name, arguments: { ...given } }));
  };

  /** A session with room remembers a text, whose id is returned. The disk fills after its node has ended. */
  const sessionBeforeFullDisk = async (content: string) => {
    disk.empty();
    const call = await agent({ ENGRAM_MEMORY_RERANKER_HITS: '30' });
    const [, id] = /"id":"(\w+)"/.exec(await call('remember', { content, tags: ['personal'] }))!;
    await expect.poll(() => readdirSync(join(data, 'reserve')).length).toBeGreaterThanOrEqual(4);
    await endSession();
    // The next programs have no cached code, and would like to save it.
    rmSync(join(disk.directory, '.cache'), { recursive: true, force: true });
    disk.fill();
    return id;
  };

  await sessionBeforeFullDisk('Ash is a cat');
  // A hook gives up on a node that starts slowly.
  await expect.poll(() => hook({ session_id: 'one' }, 'remind').stdout).toContain('Ash is a cat');
  expect(readdirSync(join(disk.directory, '.cache/engram/code'))).toEqual([]);
  await endSession();

  const id = await sessionBeforeFullDisk('The ferry leaves at nine');
  const agents = await Promise.all([agent({ ENGRAM_MEMORY_RERANKER_HITS: '40' }), agent(), agent()]);
  for (const call of agents) expect(await call('recall', { query: 'ferry' })).toContain('at nine');
  expect(await agents[0]('forget', { id })).not.toContain('"isError":true');
  expect(await agents[1]('recall', { query: 'ferry' })).not.toContain('at nine');
  expect(await agents[1]('remember', { content: 'The bus leaves at ten' })).toMatch(/disk/);
  // The note is the old or the new one, depending on whether the node had made room by then.
  expect(readFileSync(join(data, 'agents.settings'), 'utf8')).toMatch(/^\{"ENGRAM_MEMORY_RERANKER_HITS":"[34]0"\}$/);

  // Another program has taken the reserve too.
  await endSession();
  rmSync(join(data, 'reserve'), { recursive: true, force: true });
  disk.fill();
  const last = await agent();
  expect(await last('recall', { query: 'ferry' })).toMatch(/is full.*Free some megabytes/);
  // Commands start the node as a hook does, but can wait longer.
  expect(hook({}, 'recall', 'ferry', '--timeout', '60s').stderr).toContain('Free some megabytes');
  disk.empty();
  expect(await last('remember', { content: 'The bus leaves at ten' })).not.toContain('"isError":true');
});
