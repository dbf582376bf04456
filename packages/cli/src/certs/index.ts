export { createAuthority, issueCertificate } from './authority.js';
export { createCertificates, renewCertificates } from './certificate-directory.js';
