export { default } from '../../shop.cjs';

export const config = { api: { externalResolver: true } };
