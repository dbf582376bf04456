/**
 * Runs an example of a README as a program, with the packages that a checkout has built. Only its addresses are
 * changed, so that it reaches nothing but what is started here.
 */
import { execFile } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transform } from 'esbuild';
import { freePorts } from '../harness/free-ports.js';
import { startServerProcess, type ServerProcess } from '../harness/server-process.js';

const limitMs = 120_000;
const httpOfEngram = '127.0.0.1:7432';
const grpcOfEngram = '127.0.0.1:50051';
/** A node and its second seed. Both become one address, so that the node contacts no other port. */
const ownSwim = /127\.0\.0\.1:1?794[67]\b/g;
/** DNS, Consul, etcd and Kubernetes. */
const others = /127\.0\.0\.1:(5300|8500|2379|6443)\b/g;
const multicastGroup = /group: '(239\.[\d.]+):\d+'/g;

/**
 * @returns What it printed, or undefined if that is the report of a service which is not there.
 * @throws Error with its output if it fails or does not end
 */
export async function runExample(code: string, checkout: string): Promise<string | undefined> {
  const directory = mkdtempSync(join(tmpdir(), 'engram-example-'));
  const [swimPort, refusingPort] = (await freePorts(2)) as [number, number];
  const [swim, refusing] = [`127.0.0.1:${swimPort}`, `127.0.0.1:${refusingPort}`];
  const stopRefusing = await refuseAt(refusingPort);
  let server: ServerProcess | undefined;
  try {
    if (code.includes(httpOfEngram) || code.includes(grpcOfEngram))
      server = await startServerProcess({ dataDirectory: join(directory, 'server'), from: { checkout } });
    const local = code
      .replace(ownSwim, swim)
      .replace(others, refusing)
      .replace(multicastGroup, `group: '$1:${swimPort}', interface: '127.0.0.1', ttl: 0`)
      .replaceAll(httpOfEngram, server ? new URL(server.url).host : '')
      .replaceAll(grpcOfEngram, server?.grpcAddress ?? '');
    const program = await transform(local, { loader: 'ts', target: 'node20' });
    writeFileSync(join(directory, 'example.mjs'), program.code);
    symlinkSync(join(checkout, 'node_modules'), join(directory, 'node_modules'), 'junction');
    const output = await (code.includes('SIGINT')
      ? run(directory, refusing, ['api-1', swim], true)
      : run(directory, refusing, [], false));
    return local.includes(refusing) || code.includes('awsSource') ? undefined : output;
  } finally {
    stopRefusing();
    await server?.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** @param isService Whether it runs until Ctrl-C, which it gets after its first output. */
async function run(directory: string, refusing: string, args: readonly string[], isService: boolean): Promise<string> {
  const env = {
    SystemRoot: process.env['SystemRoot'],
    HOME: directory,
    USERPROFILE: directory,
    TEMP: tmpdir(),
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: `http://${refusing}`,
    HF_ENDPOINT: `http://${refusing}`,
  };
  const options = { cwd: directory, env, timeout: limitMs, killSignal: 'SIGKILL' } as const;
  const running = promisify(execFile)(process.execPath, ['example.mjs', ...args], options);
  if (isService) running.child.stdout?.once('data', () => running.child.kill('SIGINT'));
  try {
    return (await running).stdout;
  } catch (error) {
    const { signal, stdout } = error as { signal?: string; stdout: string };
    // Windows cannot deliver the signal, and ends the process instead.
    if (process.platform === 'win32' && signal === 'SIGINT') return stdout;
    throw error;
  }
}

/** Stands for every service that is not there: closes connections, and answers datagrams as a DNS server that refuses. */
async function refuseAt(port: number): Promise<() => void> {
  const tcp = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  const udp = createSocket('udp4').bind(port, '127.0.0.1');
  udp.on('message', (query, from) => {
    if (query.length < 4) return;
    query.writeUInt16BE(0x8185, 2);
    udp.send(query, from.port, from.address);
  });
  await Promise.all([once(tcp, 'listening'), once(udp, 'listening')]);
  return () => {
    tcp.close();
    udp.close();
  };
}
