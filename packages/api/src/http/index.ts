export { Admission } from './admission.js';
export type { HttpServer, PrintableValue } from './context.js';
export type { HttpLimits } from './limits.js';
export { permissionOf } from './resources.js';
export { createHttpServer } from './server.js';
export { listenOnSeveralSockets } from './shared-port.js';
export { NodeReports } from './cluster/node-reports.js';
