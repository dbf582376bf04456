import { droppedLinesMessage, processLogOutput } from '@engram/kernel/internal/node';
import { pino, type Logger } from 'pino';
import type { Config } from '../../config/index.js';

/** The log of the process, on standard error, because standard output is for results. */
export async function createLog(
  { level, format }: Config['log'],
  { onTerminal, colours }: { readonly onTerminal: boolean; readonly colours: boolean },
): Promise<Logger> {
  const options = {
    level,
    base: {},
    timestamp: () => `,"time":"${new Date().toISOString()}"`,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const isPretty = format === 'pretty' || (format === 'auto' && onTerminal);
  const render = isPretty ? await prettifier(colours) : (line: string) => line;
  const output = processLogOutput();
  const log = pino(options, { write: (line) => output.write(render(line)) });
  output.onResumed = (dropped) => log.warn({ dropped }, droppedLinesMessage);
  return log;
}

async function prettifier(colours: boolean): Promise<(line: string) => string> {
  const { prettyFactory } = await import('pino-pretty');
  return prettyFactory({ colorize: colours, translateTime: 'SYS:HH:MM:ss.l' });
}
