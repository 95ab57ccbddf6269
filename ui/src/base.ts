// What several pages use. Each page imports this first, so that the bundler keeps all of it in one shared file instead of one for
// each combination of pages.
import "./app/frame";
import "./actions/experiments";
import "./actions/telling";
import "./lib/media";
import "./lib/spots";
import "./live/lists";
import "./live/read";
import "./live/sweeps";
import "./live/tell";
import "./parts/act";
import "./parts/badge";
import "./parts/copy";
import "./parts/empty";
import "./parts/estimate";
import "./parts/forecast";
import "./parts/gpus";
import "./parts/restart";
import "./parts/select";
import "./parts/skeleton";
import "./parts/spark";
import "./parts/sweep";
import "./parts/table";
import "./parts/time";
import "./parts/views";
import "./parts/why";
