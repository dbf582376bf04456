export { ApiClient } from './api-client.js';
export { exitCodes, Interrupted, type Cli } from './cli.js';
export { runCli } from './program.js';
export type { RunningServer } from './started-server.js';
