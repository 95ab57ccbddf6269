package timerslack

/*
#include <sys/prctl.h>

__attribute__((constructor)) static void widen_timer_slack(void) {
	prctl(PR_SET_TIMERSLACK, 1000000UL, 0UL, 0UL, 0UL);
}
*/
import "C"
