import type * as Http from 'node:http';
import type * as Https from 'node:https';

// Most nodes never speak HTTP. An `import` of node:http also reads its lazy exports, which loads undici and HTTP/2.
export const http = (): typeof Http => process.getBuiltinModule('node:http');
export const https = (): typeof Https => process.getBuiltinModule('node:https');
