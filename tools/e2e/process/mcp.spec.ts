/** `engram mcp` as agents run it: one process for each, which they start and end. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { afterEach, expect, test } from 'vitest';
import { engramCommand, killNodeOfAgents, nodeOfAgents } from '../harness/server-process.js';

const root = mkdtempSync(join(tmpdir(), 'engram-mcp-'));
const agents: Agent[] = [];
afterEach(async () => {
  await Promise.all(agents.splice(0).map((agent) => agent.client.close()));
  rmSync(root, { recursive: true, force: true });
});

interface Agent {
  readonly client: Client;
  readonly pid: number;
  readonly connectedMs: number;
}

/** An agent with the data directory that all of them share. */
async function start(name: string): Promise<Agent> {
  const client = new Client({ name, version: '1' });
  const transport = new StdioClientTransport({
    command: process.execPath,
    args: [...engramCommand('build'), 'mcp', '--data-dir', join(root, 'data')],
    stderr: 'inherit',
  });
  const began = performance.now();
  await client.connect(transport);
  const agent = { client, pid: transport.pid!, connectedMs: performance.now() - began };
  agents.push(agent);
  return agent;
}

async function call({ client }: Agent, name: string, given: Record<string, unknown>): Promise<Record<string, unknown>> {
  const { structuredContent, content, isError } = await client.callTool({ name, arguments: given });
  if (isError === true) throw new Error(JSON.stringify(content));
  return structuredContent as Record<string, unknown>;
}

test('eight agents start at once and lose nothing, while one of them is suspended and their node is killed', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'Windows cannot suspend a process with a signal');
  const all = await Promise.all(Array.from({ length: 8 }, (_, at) => start(`agent-${at}`)));
  console.log(`connected after ${all.map(({ connectedMs }) => Math.round(connectedMs)).join(', ')} ms`);
  const remember = (agent: Agent, at: number, round: number) =>
    call(agent, 'remember', { content: `Agent ${at} saw ship ${round} in the harbour`, tags: [`round-${round}`] });
  await Promise.all(all.map((agent, at) => remember(agent, at, 0)));

  const [suspended, ...others] = all as [Agent, ...Agent[]];
  process.kill(suspended.pid, 'SIGSTOP');
  const during = others.map(async (agent, at) => {
    for (let round = 1; round <= 5; round++) await remember(agent, at + 1, round);
  });
  process.kill(nodeOfAgents(join(root, 'data')), 'SIGKILL');
  await Promise.all(during);
  process.kill(suspended.pid, 'SIGCONT');
  await remember(suspended, 0, 1);

  const { memories } = await call(others[3]!, 'list_memories', { limit: 100 });
  expect(memories).toHaveLength(8 + 7 * 5 + 1);
  expect(memories).toContainEqual(expect.objectContaining({ written_by: 'agent-7' }));
  const found = await call(others[6]!, 'recall', { query: 'which ships are in the harbour?', limit: 100 });
  expect(found['memories']).toHaveLength(8 + 7 * 5 + 1);
  await killNodeOfAgents(join(root, 'data'));
});

test('a backup goes into a new data directory, and calls are answered although the input ends behind them', async () => {
  const engram = (input: string, ...args: string[]): string =>
    execFileSync(process.execPath, [...engramCommand('build'), ...args, '--data-dir', join(root, 'data')], {
      input,
      stdio: 'pipe',
    }).toString();
  expect(engram('{"content":"The ferry leaves at nine"}', 'import', '-')).toContain('1 stored');
  const clientInfo = { name: 'script', version: '1' };
  const messages = [
    { id: 1, method: 'initialize', params: { protocolVersion: '2025-06-18', capabilities: {}, clientInfo } },
    { method: 'notifications/initialized' },
    { id: 2, method: 'tools/call', params: { name: 'recall', arguments: { query: 'ferry', written_by: '' } } },
    { id: 3, method: 'tools/call', params: { name: 'list_memories', arguments: null } },
    { id: 4, method: 'tools/call', params: { name: '\ud83d' } },
  ];
  const input = messages.map((message) => JSON.stringify({ jsonrpc: '2.0', ...message }));
  input.push(
    '{"jsonrpc":"2.0","id":5,"method":"tools/call","params":{"name":"recall","arguments":{"query":"x","after":1290384756102938471}}}',
    `[${input[2]}]`,
    '{"id":6,"method":"ping"}',
    '{"jsonrpc":',
    '',
  );
  const lines = engram(input.join('\n'), 'mcp').trim().split('\n');
  expect(Object.fromEntries(lines.map((line) => [JSON.parse(line).id ?? JSON.parse(line).error.code, line]))).toEqual({
    1: expect.any(String),
    2: expect.stringContaining('leaves at nine'),
    3: expect.stringContaining('leaves at nine'),
    4: expect.stringContaining('\uFFFD'),
    5: expect.stringContaining('1290384756102938471'),
    6: expect.stringContaining('not a valid message'),
    [-32_600]: expect.stringContaining('request of its own'),
    [-32_700]: expect.stringContaining('not valid JSON'),
  });
  await killNodeOfAgents(join(root, 'data'));
});

test('a client that engram setup has configured gets the tools, and its next session begins with what it remembered', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'it runs the hook with sh');
  const [home, project] = [join(root, 'home of Ada'), join(root, 'lighthouse')];
  mkdirSync(home, { recursive: true });
  mkdirSync(join(project, '.git'), { recursive: true });
  const env = { ...process.env, HOME: home, CLAUDE_CONFIG_DIR: '', CLAUDE_PROJECT_DIR: '', ENGRAM_URL: '' };
  const args = [...engramCommand('build'), 'setup', 'claude-code', '--yes', '--data-dir', join(home, 'data')];
  execFileSync(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] });
  const written = <T>(name: string): T => JSON.parse(readFileSync(join(home, name), 'utf8')) as T;

  const { mcpServers } = written<{ mcpServers: { engram: { command: string; args: string[] } } }>('.claude.json');
  const client = new Client({ name: 'claude-code', version: '1' });
  const transport = new StdioClientTransport({ ...mcpServers.engram, cwd: tmpdir(), stderr: 'inherit' });
  await client.connect(transport);
  const agent = { client, pid: transport.pid!, connectedMs: 0 };
  agents.push(agent);
  // It gets no answer, because its id is not read. The calls after it do.
  void call(agent, 'remember', { content: 'x'.repeat(11 * 1_048_576) }).catch(() => undefined);
  await call(agent, 'remember', { content: 'The lamp of the lighthouse is tested on Mondays' });

  const { hooks } = written<{ hooks: { SessionStart: { hooks: { command: string }[] }[] } }>('.claude/settings.json');
  const input = JSON.stringify({ hook_event_name: 'SessionStart', source: 'startup', cwd: project });
  const answer = () =>
    execFileSync('sh', ['-c', hooks.SessionStart[0]!.hooks[0]!.command], { cwd: project, env, input }).toString();
  // The node has usually ended by the next session.
  await client.close();
  process.kill(nodeOfAgents(join(home, 'data')), 'SIGKILL');
  // On a busy machine, the hook may give up before the node has answered.
  await expect
    .poll(answer, { timeout: 60_000 })
    .toMatch(/^{"hookSpecificOutput":.*The lamp of the lighthouse is tested on Mondays"}}\n$/);
  await killNodeOfAgents(join(home, 'data'));
});
