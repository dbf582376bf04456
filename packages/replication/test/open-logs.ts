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
