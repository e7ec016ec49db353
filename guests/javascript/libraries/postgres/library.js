export default {
  refuses: { postgres: 'would write outside the transaction of the call; use pg, or `sql` from "pumphouse"' },
};
