/**
 * Part of `check-installed.mjs`: what an agent told one node of a cluster, another agent recalls from the others after that node was
 * killed. The nodes and `engram mcp` are those that are installed in the project of the first argument.
 */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { ReplicatedSpace } from '../e2e/harness/replicated-space.js';
import { engramCommand } from '../e2e/harness/server-process.js';

const from = { project: process.argv[2]! };
const content = 'The ferry to Bergen leaves at nine';
const formsMsMax = 60_000;

const environment = { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '64' };
const cluster = await ReplicatedSpace.start('agents', { from, environment });
const [writer, reader] = ['writer', 'reader'].map((name) => new Client({ name, version: '1' })) as [Client, Client];
try {
  const [first, second] = cluster.nodes.map((node) => node.process);
  await writer.connect(new StreamableHTTPClientTransport(new URL(`${first!.url}/mcp`)));
  for (const began = performance.now(); ; await pause(50)) {
    const told = await writer.callTool({ name: 'remember', arguments: { content } });
    if (told.isError !== true) break;
    assert(performance.now() - began < formsMsMax, JSON.stringify(told.content));
  }
  await first!.kill('SIGKILL');

  const args = [...engramCommand(from), 'mcp', '--url', second!.url];
  await reader.connect(new StdioClientTransport({ command: process.execPath, args, stderr: 'inherit' }));
  const found = await reader.callTool({ name: 'recall', arguments: { query: 'When does the ferry leave?' } });
  assert.match(JSON.stringify(found.structuredContent ?? found.content), new RegExp(content));
  const more = await reader.callTool({ name: 'remember', arguments: { content: 'The ferry was late' } });
  assert(more.isError !== true, JSON.stringify(more.content));
} finally {
  await Promise.all([writer.close(), reader.close()]);
  await cluster.close();
}
