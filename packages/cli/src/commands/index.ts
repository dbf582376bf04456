export { ApiClient } from './connection/api-client.js';
export { exitCodes, Interrupted, type Cli } from './cli.js';
export { runCli } from './program.js';
export type { RunningServer } from './server/started-server.js';
