export { ApiClient } from '@engram/contract/client/api-client';
export { exitCodes, Interrupted } from '@engram/terminal';
export type { Cli } from './cli.js';
export { runCli } from './program.js';
export type { RunningServer } from './server/started-server.js';
