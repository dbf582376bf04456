import { destination, pino, type Logger } from 'pino';
import type { Config } from '../../config/index.js';

/**
 * The log of the process, on standard error, because standard output is for results. Writes synchronously, so that
 * the last lines before an exit are not lost in a buffer.
 */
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
  const pretty = format === 'pretty' || (format === 'auto' && onTerminal);
  if (!pretty) return pino(options, destination({ dest: 2, sync: true }));
  const { PinoPretty } = await import('pino-pretty');
  return pino(options, PinoPretty({ destination: 2, sync: true, colorize: colours, translateTime: 'SYS:HH:MM:ss.l' }));
}
