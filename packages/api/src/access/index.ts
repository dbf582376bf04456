export { Access, forNodes, outdatedAfterMs } from './access.js';
export { apiKeyOf, storedKey, type ApiKey } from './api-key.js';
export type { AuditLog } from './audit-log.js';
export { guardKeysLeftOff } from './keys-left-off.js';
export { withdrawLocalAccess } from './local-key.js';
export { OwnedOperations, withOneOwner } from './owned-operations.js';
export { openAccess, type OpenedAccess } from './open-access.js';
