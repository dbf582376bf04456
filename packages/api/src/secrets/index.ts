export { findSecrets, maskSecrets, secretMask } from './secrets.js';
export type { Secret } from './secret.js';
