export { findSecrets, maskedPart, maskSecrets, maskSecretsInTurns, secretMask } from './secrets.js';
export type { Secret } from './secret.js';
