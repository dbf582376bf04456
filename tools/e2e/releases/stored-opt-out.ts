/** Has a release opt a project out, which must hide that project's memories from other agents after every upgrade. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { engramCommand, startServerProcess } from '../harness/server-process.js';
import { call } from './stored-data.js';

/** The recorded node has two memories about an invoice: `of-client` is of the project that has opted out, and `of-nobody` of none. */
export async function writeOptOut(checkout: string, dataDirectory: string): Promise<void> {
  const node = await startServerProcess({ from: { checkout }, dataDirectory });
  const home = mkdtempSync(join(tmpdir(), 'engram-opt-out-'));
  try {
    const options = { cwd: join(home, 'client'), env: { PATH: process.env['PATH'], HOME: home } };
    mkdirSync(options.cwd);
    execFileSync('git', ['init', '--quiet'], options);
    execFileSync('git', ['remote', 'add', 'origin', 'https://git.example/acme/client.git'], options);
    execFileSync(process.execPath, [...engramCommand({ checkout }), 'projects', 'opt-out', '--url', node.url], options);
    const [optOut] = (await call(node.url, 'GET', '/memory')) as [{ metadata: { engram_project: string } }];
    const metadata = { engram_project: optOut.metadata.engram_project, engram_project_name: 'client' };
    await call(node.url, 'POST', '/memory', { id: 'of-client', content: 'The invoice is overdue', metadata });
    await call(node.url, 'POST', '/memory', { id: 'of-nobody', content: 'An invoice needs a number' });
  } finally {
    await node.kill('SIGKILL');
    rmSync(home, { recursive: true });
  }
}

/** What the tool `recall` responds to an agent that is in no project, and asks for the one that has opted out. */
export async function recallAsAgent(url: string, query: string): Promise<string> {
  const params = { name: 'recall', arguments: { query, project: 'client' } };
  const response = await fetch(`${url}/mcp`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', accept: 'application/json, text/event-stream' },
    body: JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params }),
  });
  return response.text();
}
