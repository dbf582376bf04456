import { nextOrder } from './orders.cjs';

nextOrder().then(console.log);
