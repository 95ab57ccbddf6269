<?xml version="1.0" ?>
<!DOCTYPE nvidia_smi_log SYSTEM "nvsmi_device_v13.dtd">
<nvidia_smi_log>
	<driver_version>590.48.01</driver_version>
	<attached_gpus>1</attached_gpus>
	<gpu id="00000000:00:09.0">
		<product_name>NVIDIA H100 80GB HBM3</product_name>
		<persistence_mode>Enabled</persistence_mode>
		<addressing_mode>None</addressing_mode>
		<mig_mode>
			<current_mig>Enabled</current_mig>
			<pending_mig>Enabled</pending_mig>
		</mig_mode>
		<mig_devices>
			<mig_device>
				<index>0</index>
				<gpu_instance_id>2</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<ecc_error_count><volatile_count><sram_uncorrectable>0</sram_uncorrectable></volatile_count></ecc_error_count>
				<fb_memory_usage>
					<total>40448 MiB</total>
					<reserved>0 MiB</reserved>
					<used>11081 MiB</used>
				</fb_memory_usage>
			</mig_device>
			<mig_device>
				<index>1</index>
				<gpu_instance_id>3</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<ecc_error_count><volatile_count><sram_uncorrectable>0</sram_uncorrectable></volatile_count></ecc_error_count>
				<fb_memory_usage>
					<total>20096 MiB</total>
					<reserved>0 MiB</reserved>
					<used>17 MiB</used>
				</fb_memory_usage>
			</mig_device>
			<mig_device>
				<index>2</index>
				<gpu_instance_id>9</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<ecc_error_count><volatile_count><sram_uncorrectable>0</sram_uncorrectable></volatile_count></ecc_error_count>
				<fb_memory_usage>
					<total>9984 MiB</total>
					<reserved>0 MiB</reserved>
					<used>9 MiB</used>
				</fb_memory_usage>
			</mig_device>
			<mig_device>
				<index>3</index>
				<gpu_instance_id>10</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<ecc_error_count><volatile_count><sram_uncorrectable>0</sram_uncorrectable></volatile_count></ecc_error_count>
				<fb_memory_usage>
					<total>9984 MiB</total>
					<reserved>0 MiB</reserved>
					<used>9 MiB</used>
				</fb_memory_usage>
			</mig_device>
		</mig_devices>
		<uuid>GPU-00000000-0000-0000-0000-000000000000</uuid>
		<minor_number>0</minor_number>
		<gpu_recovery_action>None</gpu_recovery_action>
		<fb_memory_usage>
			<total>81559 MiB</total>
			<used>11125 MiB</used>
		</fb_memory_usage>
		<ecc_errors>
			<volatile>
				<sram_correctable>0</sram_correctable>
				<sram_uncorrectable_parity>0</sram_uncorrectable_parity>
				<sram_uncorrectable_secded>0</sram_uncorrectable_secded>
				<dram_correctable>0</dram_correctable>
				<dram_uncorrectable>0</dram_uncorrectable>
			</volatile>
			<aggregate>
				<dram_uncorrectable>0</dram_uncorrectable>
			</aggregate>
		</ecc_errors>
		<retired_pages>
			<pending_retirement>N/A</pending_retirement>
		</retired_pages>
		<remapped_rows>N/A</remapped_rows>
		<processes>
			<process_info>
				<gpu_instance_id>2</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<pid>21180</pid>
				<type>C</type>
				<process_name>/root/tools/memhog</process_name>
				<used_memory>2296 MiB</used_memory>
			</process_info>
			<process_info>
				<gpu_instance_id>2</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<pid>21181</pid>
				<type>C</type>
				<process_name>/root/tools/memhog</process_name>
				<used_memory>1272 MiB</used_memory>
			</process_info>
			<process_info>
				<gpu_instance_id>2</gpu_instance_id>
				<compute_instance_id>0</compute_instance_id>
				<pid>21198</pid>
				<type>C</type>
				<process_name>/root/tools/memhog</process_name>
				<used_memory>7484 MiB</used_memory>
			</process_info>
		</processes>
	</gpu>
</nvidia_smi_log>
