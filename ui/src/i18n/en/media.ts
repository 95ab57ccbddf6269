export const media = {
};
