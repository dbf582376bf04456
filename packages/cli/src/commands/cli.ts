import type { Terminal } from '@engram/terminal';
import type { StartServer } from './server/started-server.js';

/** The environment of a command, with the program that runs it. */
export interface Cli extends Terminal {
  /** The script that clients start to run this program. */
  readonly programFile: string;
  /** Starts a node in this process. */
  readonly startServer: StartServer;
}
