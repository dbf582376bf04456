// The workers of `next build` call this.
import { nextOrder } from '../../orders.cjs';

export const dynamic = 'force-static';
export const generateStaticParams = () => Array.from({ length: 60 }, (_, at) => ({ number: `${at}` }));
export const GET = async () => Response.json(await nextOrder());
