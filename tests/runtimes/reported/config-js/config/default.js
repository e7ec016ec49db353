module.exports = { payments: { retries: 5 } };
