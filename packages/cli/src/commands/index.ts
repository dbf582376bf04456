export { ApiClient } from '@engram/api/client/api-client';
export { exitCodes, Interrupted } from '@engram/common/terminal';
export type { Cli } from './cli.js';
export { runCli } from './program.js';
export type { RunningServer } from './server/started-server.js';
