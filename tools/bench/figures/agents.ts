/** What an agent waits for after it has started `engram mcp`, compared with a server of the same SDK that has no tools. */
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { engramCommand, nodeOfAgents } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import type { Figure } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { interleavedRatio, median, noiseOf } from '../ratio.js';

const bareServer = `
  import { McpServer } from '@modelcontextprotocol/server';
  import { serveStdio } from '@modelcontextprotocol/server/stdio';
  serveStdio(() => new McpServer({ name: 'bare', version: '1' }));`;

export async function measureAgents(world: BenchContext): Promise<Figure> {
  const bare: number[] = [];
  const answers: number[] = [];
  const firstStores: number[] = [];
  const laterStores: number[] = [];
  const startBare = async (): Promise<void> => {
    const { client, connectedMs } = await connect(['--input-type=module', '--eval', bareServer]);
    bare.push(connectedMs);
    await client.close();
  };
  for (let round = 1; round <= world.sizes.starts; round += 1) {
    world.progress(`agents, ${round} of ${world.sizes.starts}`);
    await startBare();
    const directory = join(world.directory(), 'data');
    const first = await remember(directory);
    try {
      laterStores.push((await remember(directory)).storedMs);
    } finally {
      process.kill(nodeOfAgents(directory), 'SIGKILL');
    }
    answers.push(first.connectedMs);
    firstStores.push(first.storedMs);
  }
  await startBare();

  const ratio = interleavedRatio(answers, bare);
  return {
    name: 'agents',
    title: 'engram mcp, from the spawn of its process',
    bars: [
      barOf('a server without tools answers (baseline)', bare),
      barOf('engram mcp answers', answers),
      barOf('the first memory is stored, with the start of a node', firstStores),
      barOf('the same where the node runs', laterStores),
    ],
    findings: [
      { label: 'engram mcp answers, median', value: median(answers), unit: 'ms', aim: { atMost: 1_000 } },
      {
        label: 'the same ÷ a server without tools',
        value: ratio.value,
        unit: '×',
        range: [ratio.lowest, ratio.highest],
      },
    ],
    noise: { ...noiseOf(bare), baseline: 'a server without tools', unit: 'ms' },
    notes: ['The program is started by its path, as `engram setup` writes it.'],
  };
}

async function connect(args: readonly string[]): Promise<{ readonly client: Client; readonly connectedMs: number }> {
  const client = new Client({ name: 'bench', version: '1' });
  // The SDK of servers is a dependency of the server only.
  const cwd = join(import.meta.dirname, '../../../apps/server');
  const began = performance.now();
  await client.connect(new StdioClientTransport({ command: process.execPath, args: [...args], cwd }));
  return { client, connectedMs: performance.now() - began };
}

/** Starts an agent that stores one memory. */
async function remember(directory: string): Promise<{ readonly connectedMs: number; readonly storedMs: number }> {
  const began = performance.now();
  const { client, connectedMs } = await connect([...engramCommand('build'), 'mcp', '--data-dir', directory]);
  try {
    const { isError, content } = await client.callTool({ name: 'remember', arguments: { content: 'Ash is a cat' } });
    if (isError === true) throw new Error(`remember was answered ${JSON.stringify(content)}`);
    return { connectedMs, storedMs: performance.now() - began };
  } finally {
    await client.close();
  }
}

function barOf(label: string, timesMs: readonly number[]): Figure['bars'][number] {
  const latency = new LatencyHistogram();
  for (const ms of timesMs) latency.record(ms);
  return { label, latency: latency.summary() };
}
