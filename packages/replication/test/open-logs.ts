import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { openLog, type DurableLog, type DurableLogOptions } from '../src/index.js';
import { temporaryDirectory } from './temporary-directory.js';

/** Opens a log that is closed when the test ends. */
export async function open(options: Partial<DurableLogOptions> = {}): Promise<DurableLog> {
  const log = await openLog({ ...options, directory: options.directory ?? (await temporaryDirectory()) });
  onTestFinished(() => log.close());
  return log;
}

export async function take(log: DurableLog, count: number, from?: number): Promise<string[]> {
  const texts: string[] = [];
  for await (const { bytes } of log.follow(from)) if (texts.push(bytes.toString('latin1')) === count) break;
  return texts;
}

export const keyOf = (byte: number): string => Buffer.alloc(32, byte).toString('base64');

export async function addresses(...ids: string[]): Promise<Record<string, string>> {
  const servers = ids.map(() => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return Object.fromEntries(ids.map((id, at) => [id, `127.0.0.1:${ports[at]}`]));
}
